// A store for express-session:
//   const store = new RutileStore(await open("./data"));
//   app.use(session({ store, secret, resave: false, saveUninitialized: false }));
import session from "express-session";

const keyOf = (id) => ["web-session", id];
const secondsLeft = ({ cookie }) =>
  cookie.expires ? Math.max(1, (new Date(cookie.expires) - Date.now()) / 1000) : 86_400;
const answer = (call, done = () => {}) => call.then((result) => done(null, result), done);

export class RutileStore extends session.Store {
  #db;

  constructor(client) {
    super();
    this.#db = client.json;
  }

  get(id, done) {
    return answer(this.#db.get(keyOf(id)), done);
  }

  set(id, data, done) {
    const plain = JSON.parse(JSON.stringify(data));
    return answer(this.#db.put(keyOf(id), plain, { ttlSeconds: secondsLeft(data) }), done);
  }

  touch(id, data, done) {
    return answer(this.#db.expire(keyOf(id), secondsLeft(data)), done);
  }

  destroy(id, done) {
    return answer(this.#db.delete(keyOf(id)), done);
  }
}
