/**
 * Tells a fleet's registrars how to name the apps of Docker Compose. With `project`, the default of a new fleet, the
 * service `db` of the project `shop` is `shop-db`. A host may have its own flags for the registrar, so `patina join` must
 * learn the choice too. It is a comment in the agent's configuration, because earlier releases reject an unknown setting.
 */
import { existsSync, readFileSync } from "node:fs";
import type { ComposeNames, FleetPlan } from "./fleet-plan.ts";

const PROJECT_COMMENT = "\n# The fleet's registrars run with --compose-names project.\n";

export function composeNamesOf({ compose_names: chosen, origin }: FleetPlan): ComposeNames {
  return chosen ?? (origin === undefined ? "service" : "project");
}

export function composeNamesComment(names: ComposeNames | undefined): string {
  return names === "project" ? PROJECT_COMMENT : "";
}

/** Reads the choice from a bundle's configuration, or from the installed file at `path` if there is no bundle. */
export function composeNamesIn(config: string | undefined, path: string): ComposeNames {
  const text = config ?? (existsSync(path) ? readFileSync(path, "utf8") : "");
  return text.includes(PROJECT_COMMENT) ? "project" : "service";
}

/** Reverses `withComposeNames`. */
export function withoutComposeNames(flags: string, names: ComposeNames): string {
  const bare = flags.replace(/ --compose-names project$/, "");
  return withComposeNames(bare, names) === flags ? bare : flags;
}

/** Flags that make their own choice keep it. `service` adds no flag, which would silence the warning about shared names. */
export function withComposeNames(flags: string, names: ComposeNames | undefined): string {
  const has = (flag: string): boolean => flags.split(/[\s=]+/).includes(flag);
  return names === "project" && has("--docker") && !has("--compose-names") ? `${flags} --compose-names project` : flags;
}
