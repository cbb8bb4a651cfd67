/**
 * The agent of a worker. It adds to `daemon` what only a region has: machines and their workers, publishing to the global tier,
 * and a worker's view of apps. It must not need a router or the object store to answer from its own rows. Commands import only the
 * schema of its configuration.
 */
export { regionalConfigSchema } from "./config.js";
