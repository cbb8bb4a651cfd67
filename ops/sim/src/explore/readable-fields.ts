/** Loaded with `node --import`: makes private fields readable, so that the explorer can copy and compare agents. */
import { register } from "node:module";

register("./readable-fields-hooks.js", import.meta.url);
