/** Words the mistake of declaring a Compose service local under a name that lacks its project. */
import type { MissedApp } from "@patina/endpoints";
import { localAppsCommand } from "./local-app-findings.ts";
import { shortList } from "./words.ts";

/** The most apps in the suggested command. The others are named after it has run. */
const SUGGESTED_MAX = 20;

/** `patterns` are repeated in the suggested command, if they have not been added yet. */
export function missedAppsText(
  missed: readonly MissedApp[],
  patterns: readonly string[] = [],
): { readonly mistake: string; readonly remedy: string } {
  const apps = missed.map(({ app }) => app);
  const services = shortList([...new Set(missed.map(({ service }) => service))]);
  const command = localAppsCommand("add", [...patterns, ...apps.slice(0, SUGGESTED_MAX)]);
  return {
    mistake: `a local pattern matches the Compose service ${services}, but not its app ${shortList(apps)}`,
    remedy: `Run \`${command}\`. If an app should fail over, confirm its name with a label such as patina.app=${apps[0]}`,
  };
}
