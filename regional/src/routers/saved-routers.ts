/**
 * Reads the list of routers that a worker saved in its last run, and decides how much of it still applies. The list has
 * the URLs `configured` in `global.apis`, those `learned` from other agents, and as `silent` those that failed.
 */
import { isDeepStrictEqual } from "node:util";
import { type RouterList, withRouters } from "@patina/publisher";
import { readJsonFile } from "@patina/system";
import { z } from "zod";

const savedListSchema = z.object({
  configured: z.array(z.string()),
  learned: z.array(z.string()),
  silent: z.array(z.string()),
});

export function readSavedList(path: string): RouterList | undefined {
  try {
    return savedListSchema.parse(readJsonFile(path, { code: "config-invalid" }));
  } catch {
    return undefined; // Without the file, routers can still be found through the configuration and the peers.
  }
}

export function listAtStart(fromConfig: RouterList, saved: RouterList | undefined, ownApiUrl: string): RouterList {
  if (fromConfig.configured.length === 0) {
    // The configuration names no routers, but it may date from before the fleet got any. The worker therefore keeps
    // every router that it knew. It accepts plain HTTP only if its own API uses that too.
    const savedApis = saved === undefined ? [] : [...saved.configured, ...saved.learned];
    return withRouters({ ...fromConfig, allowsHttp: ownApiUrl.startsWith("http:") }, savedApis);
  }
  // The saved list is used only if `global.apis` is unchanged, because a new value may point to unrelated routers.
  if (saved === undefined || !isDeepStrictEqual(saved.configured, fromConfig.configured)) return fromConfig;
  // `withRouters` validates the URLs that it adds, so the learned URLs are taken out and added again.
  return withRouters({ ...saved, learned: [] }, saved.learned);
}
