/**
 * Every command that opens a store, against the fleet's present one, one that it has left, an empty one, and another fleet's. All but the
 * empty one open with the fleet's key, so only the guards tell them apart. The tests build on each other.
 */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { markMoved, openObjectStore } from "@patina/checkpoint";
import { type CommandResult, type Fleet, outputOf, runCommand, runPatina, patinaIn } from "@patina/testkit";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";
import { put } from "../testing/replicas.ts";
import { directoryOf, moveStore, takeBase } from "../testing/stores.ts";

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const KINDS = ["present", "former", "empty", "foreign"] as const;
const dir = mkdtempSync(join(tmpdir(), "patina-which-store-"));
const urlOf = (name: string): string => pathToFileURL(join(dir, name)).href;
const IAD = ["--region", "iad"];
let fleet: Fleet;
let key: string;
let copies = 0;

beforeAll(async () => {
  await outputOf(runPatina(["checkpoint", "keygen", join(dir, "key"), "--encrypt"]));
  await (await fleetIn("foreign")).stop();
  fleet = await fleetIn("former");
  key = join(directoryOf(fleet), "checkpoint-key.json");
  await outputOf(fleet.patina("checkpoint", "list"));
  cpSync(join(fleet.dir, "home"), join(dir, "home before the move"), { recursive: true });
  await fleet.deliver(await outputOf(moveStore(fleet, urlOf("present"))));
  await put(fleet.host("iad-1"), ["b"]);
  await takeBase(fleet.host("iad-1"));
  return async () => fleet.stop().finally(() => rmSync(dir, { recursive: true }));
});

async function fleetIn(name: string): Promise<Fleet> {
  const started = await startQuietFleet({ global: 1, iad: 1 });
  await outputOf(moveStore(started, urlOf(name), "--checkpoint-key", join(dir, "key")));
  await put(started.host("iad-1"), ["a"]);
  await takeBase(started.host("iad-1"));
  return started;
}

/** Each command gets its own copy of a wrong store, since some write there. */
function storeOf(kind: (typeof KINDS)[number] | "copied"): string {
  if (kind === "present") return urlOf(kind);
  const name = `${kind}-${copies++}`;
  if (kind === "empty") mkdirSync(join(dir, name));
  else cpSync(join(dir, kind === "copied" ? "present" : kind), join(dir, name), { recursive: true });
  return urlOf(name);
}

/** A fleet file that takes this store for the fleet's. */
function naming(checkpoints: string, keyFile = key): string[] {
  const file = join(dir, "listed.json");
  writeFileSync(file, JSON.stringify({ ...agentsIn(fleet), checkpoints, checkpoint_key_file: keyFile }));
  return ["--fleet", file];
}

async function patina(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<CommandResult> {
  return runCommand(process.execPath, [patinaIn(fleet.installed), ...args], {
    ...fleet.env,
    ...env,
  });
}

/** The error's code, or else the exit status. */
function outcomeOf({ status, stderr }: CommandResult): string | number | null {
  return /^((?:[a-z]+-)+[a-z]+):/m.exec(stderr)?.[1] ?? status;
}

const [MOVED, FOREIGN, DIFFERS, UNKNOWN] = [
  "object-store-moved",
  "store-foreign",
  "store-differs",
  "checkpoint-unknown",
];
const keyed = (): string[] => ["--key-file", key];
const authority = (): string => join(directoryOf(fleet), "authorities/iad/ca.crt");
const RESTORE = ["region", "restore", ...IAD, "--from", "latest", "--replace"];

const COMMANDS: readonly [name: string, args: (url: string) => string[], ...outcomes: (string | number)[]][] = [
  ["list URL", (url) => ["checkpoint", "list", url, ...keyed()], 0, MOVED, 0, 0],
  ["list", (url) => ["checkpoint", "list", ...naming(url)], 0, MOVED, 0, 0],
  ["info", (url) => ["checkpoint", "info", ...naming(url)], 0, MOVED, 0, 0],
  ["info latest", (url) => ["checkpoint", "info", "latest", ...naming(url)], 0, MOVED, UNKNOWN, 0],
  ["verify", (url) => ["checkpoint", "verify", ...naming(url)], 0, MOVED, UNKNOWN, 0],
  ["verify --quick", (url) => ["checkpoint", "verify", "--quick", ...naming(url)], 0, MOVED, 7, 7],
  [
    "export",
    (url) => ["checkpoint", "export", url, join(dir, "db"), "--replace", ...IAD, ...keyed()],
    0,
    MOVED,
    UNKNOWN,
    0,
  ],
  ["prune", (url) => ["checkpoint", "prune", ...naming(url)], 0, MOVED, 7, 7],
  ["prune --yes", (url) => ["checkpoint", "prune", "--yes", ...naming(url)], 0, MOVED, "retention-refused", FOREIGN],
  ["doctor", (url) => ["checkpoint", "doctor", url], 0, 0, 0, 0],
  ["adopt", (url) => ["checkpoint", "adopt", url, ...IAD, "--ca", authority(), ...keyed()], 0, MOVED, 0, 0],
  ["config check", () => ["config", "check", fleet.host("iad-1").config], 0, 78, 0, 78],
  ["undo", (url) => ["region", "undo", ...IAD, "--to", "latest", ...naming(url)], 0, MOVED, UNKNOWN, 0],
  ["restore --source", (url) => [...RESTORE, "--dry-run", "--source", url, "--source-key-file", key], 0, 0, UNKNOWN, 0],
  ["restore --dry-run", (url) => [...RESTORE, "--dry-run", "--store", url], 0, MOVED, UNKNOWN, FOREIGN],
  ["rollback", (url) => ["region", "rollback", ...IAD, "--to", "latest", ...naming(url)], 0, MOVED, DIFFERS, FOREIGN],
  ["restore", (url) => [...RESTORE, "--store", url], 0, MOVED, DIFFERS, FOREIGN],
  ["rotate-key", (url) => ["checkpoint", "rotate-key", url, ...keyed()], 0, MOVED, DIFFERS, DIFFERS],
];

test.each(COMMANDS)("%s", async (_, args, ...expected) => {
  const outcomes = [];
  for (const url of KINDS.map(storeOf).toReversed()) {
    const env = { PATINA__CHECKPOINT__STORE: url, PATINA__CHECKPOINT__KEY_FILE: key };
    outcomes.unshift(outcomeOf(await patina(args(url), env)));
  }
  expect(outcomes).toEqual(expected);
});

test("a move takes no target but an empty store, as above, or the present one", async () => {
  const outcomes = [];
  for (const kind of ["present", "former", "foreign"] as const)
    outcomes.push(outcomeOf(await moveStore(fleet, storeOf(kind))));
  expect(outcomes).toEqual([0, DIFFERS, DIFFERS]);
});

describe("a rotation", () => {
  const rotate = async (...args: readonly string[]) => patina(["checkpoint", "rotate-key", ...args]);

  test("leaves the key file alone for every store but the fleet's, also with --force or a copy of the file", async () => {
    const [before, copy] = [readFileSync(key, "utf8"), join(dir, "copied key")];
    cpSync(key, copy);
    const outcomes = [];
    for (const kind of ["former", "empty", "copied"] as const)
      for (const flags of [
        ["--key-file", copy],
        [...keyed(), "--retire", "--force"],
      ])
        outcomes.push(outcomeOf(await rotate(storeOf(kind), ...flags)));
    expect(outcomes).toEqual([MOVED, MOVED, DIFFERS, DIFFERS, DIFFERS, DIFFERS]);
    expect([readFileSync(key, "utf8"), readFileSync(copy, "utf8")]).toEqual([before, before]);
  });

  test("knows the fleet's store under another URL, and without one", async () => {
    await fleet.deliver(await outputOf(fleet.provision("renew", "--out", join(fleet.dir, "machines"))));
    symlinkSync(join(dir, "present"), join(dir, "link"));
    await outputOf(rotate(urlOf("link"), ...keyed(), "--retire"));
    expect((await rotate("--retire")).stderr).toContain(`${urlOf("present")} now opens only with key`);
    expect(outcomeOf(await patina(["checkpoint", "list", urlOf("present"), ...keyed()]))).toBe(0);
    expect(outcomeOf(await patina(["checkpoint", "list", urlOf("present"), "--key-file", join(dir, "key")]))).toBe(
      "sealing-key-wrong",
    );
  });
});

describe("a computer that has run no command since the move, and a lost region", () => {
  /** Runs the command with the memory of then. */
  async function afterTheMove(...args: readonly string[]): Promise<CommandResult> {
    const home = join(dir, `home-${copies++}`);
    cpSync(join(dir, "home before the move"), home, { recursive: true });
    await patina(["members"], { XDG_CONFIG_HOME: home }); // The command that needs the store may not be the first.
    return patina(args, { XDG_CONFIG_HOME: home });
  }
  const lists = async (): Promise<string> => outputOf(afterTheMove("checkpoint", "list", ...IAD));
  let listed: string;

  beforeAll(async () => {
    await fleet.host("iad-1").stop();
    listed = await outputOf(fleet.patina("checkpoint", "list", urlOf("present"), ...IAD, ...keyed()));
  });

  test("status reads the store that a fleet file names, unless that is a former one", async () => {
    const isUnread = [];
    for (const kind of KINDS) {
      const named = naming(storeOf(kind), kind === "present" ? key : join(dir, "key")); // Only that store has had the rotation.
      isUnread.push((await patina(["status", ...named])).stdout.includes("cannot be read from here"));
    }
    expect(isUnread).toEqual([false, true, false, false]);
  });

  test("finds the store that the routers use", async () => {
    expect(await lists()).toBe(listed);
    await outputOf(afterTheMove(...RESTORE, "--dry-run"));
    expect((await afterTheMove("status")).stdout).not.toContain("cannot be read from here");
    expect(outcomeOf(await afterTheMove(...RESTORE, "--dry-run", "--store", urlOf("former")))).toBe(MOVED);
  });

  test("finds that of the fleet's directory without routers, also after the former store was deleted", async () => {
    await fleet.host("global-1").stop();
    expect(await lists()).toBe(listed);
    rmSync(join(dir, "former"), { recursive: true });
    expect(await lists()).toBe(listed);
  });

  test("follows no mark to a store that the fleet does not name", async () => {
    rmSync(join(dir, "present/moves"), { recursive: true });
    await markMoved(openObjectStore(urlOf("former")), urlOf("foreign"));
    expect((await afterTheMove("checkpoint", "list", ...IAD)).stderr).toContain("marked as moved");
  });
});
