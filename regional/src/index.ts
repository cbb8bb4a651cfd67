/**
 * The regional agent, which runs on every worker. It adds to `@patina/daemon` what only a region has: machines and
 * their workers, publishing to the global tier, and app lookups for the worker's clients. It must be able to serve
 * lookups from its own rows without a router or the object store.
 *
 * The program starts in `main.ts`. This file exports only the configuration schema, which is all that the commands
 * need.
 */
export { regionalConfigSchema } from "./config.ts";
