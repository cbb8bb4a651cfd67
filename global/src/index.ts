/**
 * The agent of the global tier, which is also a router. It adds to `daemon` the index of apps, the map in memory, and the links to
 * regions. It must not replicate machines: the index says only which app is in which regions. Commands import only the schema of
 * its configuration.
 */
export { globalConfigSchema } from "./config.js";
