/** For tests of live queries in other packages. */
export { Follower, resultOf } from "./follower.js";
export { RandomQueries } from "./random-queries.js";
export { RandomTables } from "./random-tables.js";
