/** For tests of stores: the suite that every store must pass, and the in-memory model store. */
export type { ModelDisk } from "./model-rows.ts";
export { cluster, idOf, ModelDatabase, originOf } from "./model-store.ts";
export { COPY_CASES } from "./copy-suite.ts";
export { ROW_CASES, type StoreSubject } from "./store-suite.ts";
export { Net, WALL_MS } from "./net.ts";
