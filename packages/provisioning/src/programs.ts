/** Where the programs of the agents are: beside this one, in a checkout and in an installed package alike. */
import { fileURLToPath } from "node:url";

/** The directory of the checkout, or of the installed package. */
export const home = fileURLToPath(import.meta.url.replace(/^(.*)\/(ops\/cli|packages\/provisioning)\/.*$/, "$1"));

export const PROGRAMS = {
  regional: `${home}/regional/bundle/main.js`,
  global: `${home}/global/bundle/main.js`,
} as const;
