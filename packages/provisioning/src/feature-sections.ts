/**
 * Filters the feature sections that go into a newly generated agent configuration. New configurations enable optional
 * features, but regional and global agents have different sets of features. An agent rejects a configuration with a
 * section that its tier does not know, so such sections are left out.
 */
import { globalConfigSchema } from "@patina/global";
import { regionalConfigSchema } from "@patina/regional";

/** Returns those sections of `wanted` that the tier's configuration schema has. */
export function featureSections(tier: "regional" | "global", wanted: object): object {
  const { shape } = tier === "global" ? globalConfigSchema : regionalConfigSchema;
  return Object.fromEntries(Object.entries(wanted).filter(([section]) => section in shape));
}
