/** An agent in the test's process, for the tests of features. */
export { eventually, type Wanted, WholeAgent } from "./whole-agent.js";
export { FRESH } from "@patina/replication";
export { expectLikeSqlite } from "./like-sqlite/rounds.js";
export { SCHEMA as COMPARED_SCHEMA } from "./like-sqlite/schema.js";
export { listenerOf } from "./like-sqlite/subjects.js";
