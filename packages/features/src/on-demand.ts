/** Features cost no memory and no traffic until they are switched on and used. */
import { AppError } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import type { CatalogSource, FollowedCatalog } from "./followed-catalog.js";

export function lazy<T>(make: () => Promise<T>): () => Promise<T> {
  let made: Promise<T> | undefined;
  return async () => (made ??= make());
}

export function catalogOnDemand(daemon: Daemon, source: CatalogSource): () => Promise<FollowedCatalog> {
  return lazy(async () => new (await import("./followed-catalog.js")).FollowedCatalog(daemon, source));
}

/** The error of a route whose feature is not configured. */
export function notConfigured(feature: string, key: string): AppError {
  return new AppError("switched-off", `${feature} is off at this agent`, {
    hint: `Set ${key} = true in its configuration, and restart it.`,
  });
}
