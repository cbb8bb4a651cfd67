/** For tests of stores: the suite that every store must pass, and the in-memory model store. */
export type { ModelDisk } from "./model-rows.js";
export { cluster, idOf, ModelDatabase, originOf } from "./model-store.js";
export { COPY_CASES } from "./copy-suite.js";
export { ROW_CASES, type StoreSubject } from "./store-suite.js";
export { Net, WALL_MS } from "./net.js";
