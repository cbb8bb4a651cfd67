/** An optional part of an agent. A tier lists its features, and learns their configuration and routes from that list alone. */
import type { z } from "zod";

/** `Context` is what the tier offers to it. */
export interface Feature<Context, Sections extends z.ZodRawShape = z.ZodRawShape> {
  /** Its sections of the configuration. */
  readonly sections: Sections;
  /** Called before the API opens, also if the feature is switched off. It should then load no further code. */
  start(context: Context, config: z.infer<z.ZodObject<Sections>>): Promise<void> | void;
}

/** Typed as empty, so that a tier cannot come to depend on a feature's keys. */
export function sectionsOf(features: readonly Feature<never>[]): Record<never, never> {
  return Object.fromEntries(features.flatMap(({ sections }) => Object.entries(sections)));
}
