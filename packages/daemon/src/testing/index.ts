/** An agent in the test's process, for the tests of features. */
export { eventually, type Wanted, WholeAgent } from "./whole-agent.js";
export { FRESH } from "@patina/replication";
