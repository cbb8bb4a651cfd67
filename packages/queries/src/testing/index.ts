/** For tests of live queries in other packages. */
export { Follower, resultOf } from "./follower.ts";
export { RandomQueries } from "./random-queries.ts";
export { RandomTables } from "./random-tables.ts";
