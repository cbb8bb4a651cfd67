/** Moves a fleet's checkpoint store, and looks at which one its agents use. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { UPLOAD_MS_MAX } from "@patina/checkpoint";
import { API } from "@patina/contract";
import type { CommandResult, Fleet, Host } from "@patina/testkit";
import { expect } from "vitest";

export const directoryOf = (fleet: Fleet): string => join(fleet.dir, "patina-fleet");

export const storeUrl = (fleet: Fleet, name: string): string => pathToFileURL(join(fleet.dir, name)).href;

/** Replaces the bucket in a `fleet set-store` line of the manual with a new directory beside the store `shared`. */
export function withDirectoryStore(line: string, shared: string): string {
  return line.replace(/s3:\S+ --region (\S+) --credentials \S+/, (_, region: string) => {
    mkdirSync(new URL(`${shared}-${region}`), { recursive: true });
    return `${shared}-${region} --region ${region}`;
  });
}

export async function moveStore(fleet: Fleet, url: string, ...flags: readonly string[]): Promise<CommandResult> {
  return fleet.provision("move-store", url, "--out", join(fleet.dir, "machines"), ...flags);
}

export async function storeAt({ client }: Host): Promise<string | null> {
  return (await client.call(API.getFleet)).checkpoints;
}

export async function takeBase({ client }: Host): Promise<string> {
  return (await client.call(API.createCheckpoint, { timeoutMs: UPLOAD_MS_MAX })).id;
}

/** Matches a command that has failed with these words. */
export function failure(words: string): (result: CommandResult) => boolean {
  return ({ status, stderr }) => status !== 0 && stderr.includes(words);
}

/** Like `expectRows`, for agents that a restore has ended once. */
export async function expectRestoredRows(fleet: Fleet, ids: readonly string[]): Promise<void> {
  await fleet.untilEqual("iad");
  for (const { client, failures } of fleet.hosts("iad")) {
    const { rows } = await client.query("SELECT id FROM machines ORDER BY id");
    expect([rows.flat(), failures]).toEqual([ids, []]);
  }
}
