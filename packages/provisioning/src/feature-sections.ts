/** New configurations switch features on, and an agent refuses the section of a feature that its tier does not list. */
import { globalConfigSchema } from "@patina/global";
import { regionalConfigSchema } from "@patina/regional";

/** Returns the sections that the tier knows. */
export function featureSections(tier: "regional" | "global", wanted: object): object {
  const { shape } = tier === "global" ? globalConfigSchema : regionalConfigSchema;
  return Object.fromEntries(Object.entries(wanted).filter(([section]) => section in shape));
}
