/** The schema of a router's configuration. */
export { globalConfigSchema } from "./config.js";
