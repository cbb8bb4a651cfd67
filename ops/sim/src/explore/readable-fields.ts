/** Loaded with `node --import`: makes the pure packages' private fields readable, so that the explorer can copy and compare agents. */
import { registerHooks } from "node:module";

const PURE =
  /\/(packages\/(replication|gossip|base|publisher|placement|router)\/src\/|ops\/sim\/src\/tiers\/global\/index-table).*\.ts$/;

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!PURE.test(url)) return loaded;
    const source = new TextDecoder().decode(loaded.source as Uint8Array);
    return { ...loaded, source: source.replace(/#(?=[A-Za-z_])/g, "_$") };
  },
});
