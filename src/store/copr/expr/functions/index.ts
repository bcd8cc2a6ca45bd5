/** Fills the table of functions. */
import "./arithmetic.js";
import "./cast_json.js";
import "./cast_number.js";
import "./cast_text.js";
import "./cast_time.js";
import "./compare.js";
import "./encodings.js";
import "./json.js";
import "./like.js";
import "./logic.js";
import "./math.js";
import "./regexp.js";
import "./text.js";
import "./time.js";
import "./time_math.js";
import "./vector.js";
