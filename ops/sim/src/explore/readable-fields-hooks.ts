/** Makes the private fields of the pure packages readable while they are loaded, without changing the packages. */
import type { LoadHook } from "node:module";

const PURE =
  /\/(packages\/(replication|gossip|base|publisher|placement|router)\/dist\/|ops\/sim\/dist\/tiers\/global\/index-table).*\.js$/;

export const load: LoadHook = async (url, context, next) => {
  const loaded = await next(url, context);
  if (!PURE.test(url) || loaded.source === undefined || loaded.source === null) return loaded;
  const source =
    typeof loaded.source === "string" ? loaded.source : Buffer.from(loaded.source as Uint8Array).toString();
  return { ...loaded, source: source.replace(/#(?=[A-Za-z_])/g, "_$") };
};
