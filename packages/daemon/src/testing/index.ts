/** An agent in the test's process, for the tests of features. */
export { eventually, type Wanted, WholeAgent } from "./whole-agent.ts";
export { FRESH } from "@patina/replication";
export { expectLikeSqlite } from "./like-sqlite/rounds.ts";
export { SCHEMA as COMPARED_SCHEMA } from "./like-sqlite/schema.ts";
export { listenerOf } from "./like-sqlite/subjects.ts";
