/**
 * The interface of an optional feature of an agent, such as the DNS server or the Consul API. Each tier (regional
 * agents and routers) has a list of its features, and gets their configuration sections and routes only through that
 * list. The tier's own code therefore does not depend on any feature.
 */
import type { z } from "zod";
import type { DaemonConfig } from "./config/config.ts";

/** `Context` is the set of services that the tier offers to its features. */
export interface Feature<Context, Sections extends z.ZodRawShape = z.ZodRawShape> {
  /** The schemas of the sections that this feature adds to the configuration file. */
  readonly sections: Sections;
  /**
   * Is called before the API opens, even if the feature is disabled. A disabled feature should load no further code.
   */
  start(context: Context, config: z.infer<z.ZodObject<Sections>>): Promise<void> | void;
  /** Throws if `start` would fail on a file that the configuration names. It must change nothing. */
  checkFiles?(config: DaemonConfig & z.infer<z.ZodObject<Sections>>): Promise<void>;
}

/** Throws if one of the features could not start again. */
export async function checkFeatureFiles(features: readonly Feature<never>[], config: DaemonConfig): Promise<void> {
  for (const feature of features) await feature.checkFiles?.(config);
}

/**
 * Collects the configuration sections of all features. The result is typed as empty, so that a tier cannot use a
 * feature's keys.
 */
export function sectionsOf(features: readonly Feature<never>[]): Record<never, never> {
  return Object.fromEntries(features.flatMap(({ sections }) => Object.entries(sections)));
}
