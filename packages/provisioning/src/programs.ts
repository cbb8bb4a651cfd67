/**
 * Locates the entry points of the worker (`regional`) and router (`global`) agents, for commands that start them. The
 * paths are derived from this module's own location, which works both in a checkout and in an installed package.
 */
import { fileURLToPath } from "node:url";

/** The directory of the checkout, or of the installed package. */
export const home = fileURLToPath(import.meta.url.replace(/^(.*)\/(ops\/cli|packages\/provisioning)\/.*$/, "$1"));

export const PROGRAMS = {
  regional: `${home}/regional/bundle/main.js`,
  global: `${home}/global/bundle/main.js`,
} as const;
