import { db } from "../../../db.mjs";

export const generateStaticParams = () => Array.from({ length: 9 }, (_, i) => ({ id: `${i}` }));

export default async function Page({ params }) {
  const { id } = await params;
  await db.json.put(["rendered", id], process.pid);
  return <p>{`page ${id} is stored`}</p>;
}
