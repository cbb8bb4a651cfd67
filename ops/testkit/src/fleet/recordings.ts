/**
 * Packs the files of a stopped fleet into an archive, and brings that fleet back.
 *
 * Databases, certificates and stores contain paths, ports and times, and changing those would falsify the recording. So
 * a recorded fleet lives in a sandbox, where its directory and its ports are always free, and its clocks are set back.
 */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { assert, must } from "@patina/base";
import { needs, skipBecause, type SkipOptions } from "@patina/base/testing";
import { run } from "../sandbox/command.ts";
import { isInSandbox, SANDBOX_PROGRAMS, whyNoSandbox } from "../sandbox/sandbox.ts";
import { Fleet } from "./fleet.ts";
import type { FleetOptions, StoppedFleet } from "./options.ts";

/** The sandbox mounts its own file system here. */
const ROOT = "/run";
const MANIFEST = "recording.json";
/** The kit's own files, and those that no later start reads. */
const UNRECORDED = ["*.log", "*.sock", "*.db-shm", "conditions.json", "clock"];
/** By then, the tokens and the one-year certificates have expired, so a test that forgets a clock fails at once. */
const RECORDED_DAYS_AGO = 400;

interface Manifest<Facts> extends StoppedFleet {
  readonly facts: Facts;
}

let hasOwnRoot = false;

export function needsRecordings(): SkipOptions {
  const installed = needs(...SANDBOX_PROGRAMS, "faketime", "tar", "xz");
  return installed.skip ? installed : { ...skipBecause(whyNoSandbox()), tags: installed.tags };
}

/** Starts a fleet whose agents and commands are all those of the release in this directory. */
export async function startForRecording(release: string, options: FleetOptions): Promise<Fleet> {
  mountRoot();
  const past = { daysAgo: RECORDED_DAYS_AGO, isTlsFaked: true };
  return Fleet.start({ machines: 0, installed: release, under: ROOT, ...past, ...options });
}

/** Stops the agents, and packs all files with their modes. `facts` is what a test needs to know, as JSON. */
export async function record(fleet: Fleet, archive: string, facts: object): Promise<void> {
  assert(!existsSync(archive), `${archive} exists, and a recording must never be replaced`);
  await Promise.all(fleet.hosts().map(async (host) => host.stop()));
  const manifest: Manifest<object> = {
    dir: fleet.dir,
    stoppedAtMs: fleet.nowMs(),
    firstPort: must(fleet.hosts()[0], "a host").ports.gossip,
    clusters: fleet.hosts().map(({ cluster }) => cluster),
    facts,
  };
  writeFileSync(join(fleet.dir, MANIFEST), JSON.stringify(manifest));
  const excluded = UNRECORDED.map((pattern) => `--exclude=${pattern}`);
  run("tar", ["--create", "--xz", "--sort=name", ...excluded, "--file", archive, "--directory", fleet.dir, "."]);
}

/** Returns the recorded fleet with today's programs, and starts no agent. `options` apply to hosts that join later. */
export function resume<Facts>(archive: string, options: FleetOptions = {}): { fleet: Fleet; facts: Facts } {
  mountRoot();
  const manifest = JSON.parse(
    run("tar", ["--extract", "--to-stdout", "--file", archive, `./${MANIFEST}`]),
  ) as Manifest<Facts>;
  mkdirSync(manifest.dir); // This fails while another fleet of this recording is running.
  // A store in a directory takes its objects' ages from their files. With `--touch`, they are as old as the recording's end.
  run("tar", [
    "--extract",
    "--touch",
    "--same-permissions",
    "--no-same-owner",
    "--file",
    archive,
    "--directory",
    manifest.dir,
  ]);
  return { fleet: Fleet.resume(manifest, options), facts: manifest.facts };
}

function mountRoot(): void {
  assert(isInSandbox(), "a recorded fleet runs in a sandbox: put .network in the file's name");
  if (!hasOwnRoot) run("mount", ["-t", "tmpfs", "none", ROOT]);
  hasOwnRoot = true;
}
