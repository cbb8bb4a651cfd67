/**
 * The agent of the global tier, which is called a router. It adds to `@patina/daemon` the index of which regions run
 * each app, an in-memory map of that index, and connections to the regions. It must never replicate machines, which
 * stay within their regions.
 *
 * The program starts in `main.ts`. This file exports only the configuration schema, which is all that the commands
 * need.
 */
export { globalConfigSchema } from "./config.ts";
