/**
 * Caches the result of fleet discovery in the user's configuration directory, with one file for each agent URL that
 * discovery started from. The cached list of agents keeps commands working while that agent, or the whole global tier,
 * is down.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { type Fleet, readFleet } from "@patina/operator";
import { writePublic } from "@patina/system";
import { configDir } from "./contexts.ts";

export function rememberedFleet(api: string): Fleet | undefined {
  try {
    return readFleet(rememberedFileOf(api));
  } catch {
    return undefined; // The next discovery replaces a missing or damaged file.
  }
}

export function rememberFleet(api: string, fleet: Fleet): void {
  try {
    writePublic(rememberedFileOf(api), `${JSON.stringify(fleet)}\n`);
  } catch {
    // Commands also have to work for a user without a home directory.
  }
}

export function rememberedFileOf(api: string): string {
  return join(configDir(), "fleets", `${createHash("sha256").update(api).digest("hex").slice(0, 16)}.json`);
}
