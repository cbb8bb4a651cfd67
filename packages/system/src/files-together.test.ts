/** A certificate and its key match at every moment of their replacement, and the next call tidies up after an interruption. */
import fs, {
  chmodSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { writeTogether } from "./files-together.ts";

const NAMES = ["member.crt", "member.key"];
let scratch: string;
let root: string;
let dir: string;

beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), "patina-together-"));
  root = join(scratch, "host");
  dir = join(root, "tls");
});
afterEach(() => {
  restoreFileSystem();
  rmSync(scratch, { recursive: true });
});

function restoreFileSystem(): void {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
}

function write(into: string, text: string): void {
  writeTogether(
    into,
    "iad",
    NAMES.map((name) => ({ name, text, secret: name.endsWith(".key") })),
  );
}

function pairIn(place: string): string {
  return NAMES.map((name) => (existsSync(join(place, name)) ? readFileSync(join(place, name), "utf8") : "none")).join();
}

/** Copies of the directory after each rename of a replacement. */
function statesWhileWriting(text: string): string[] {
  const [states, rename] = [[] as string[], fs.renameSync];
  vi.spyOn(fs, "renameSync").mockImplementation((from, to) => {
    rename(from, to);
    const copy = join(scratch, `state-${states.length}`);
    cpSync(root, copy, { recursive: true, verbatimSymlinks: true });
    states.push(join(copy, "tls"));
  });
  syncBuiltinESMExports();
  write(dir, text);
  restoreFileSystem();
  return states;
}

function keepKeyElsewhere(): void {
  write(dir, "old");
  mkdirSync(join(root, "vault"));
  writeFileSync(join(root, "vault/key"), "old", { mode: 0o600 });
  rmSync(join(dir, "member.key"));
  symlinkSync("../vault/key", join(dir, "member.key"));
}

test.each([
  ["the first pair", () => undefined, "none,none", undefined],
  ["a renewed pair", () => write(dir, "old"), "old,old", undefined],
  ["a pair whose key is a link", keepKeyElsewhere, "old,old", "../vault/key"],
])("%s arrives in one step", (_, prepare, before, link) => {
  prepare();
  const states = statesWhileWriting("new");
  expect([...new Set(states.map(pairIn))]).toEqual([before, "new,new"]);
  expect(pairIn(dir)).toBe("new,new");
  for (const state of [dir, ...states]) {
    write(state, "next");
    const key = join(state, "member.key");
    expect([pairIn(state), readdirSync(state).toSorted()]).toEqual(["next,next", NAMES]);
    expect(lstatSync(key).isSymbolicLink() ? readlinkSync(key) : undefined).toBe(link);
    expect(statSync(key).mode & 0o777).toBe(0o600);
  }
});

test("the group can read its key at every moment, under any umask", () => {
  write(dir, "old");
  chmodSync(join(dir, "member.key"), 0o640);
  const [modes, rename] = [new Set<string>(), fs.renameSync];
  vi.spyOn(fs, "renameSync").mockImplementation((from, to) => {
    rename(from, to);
    const paths = ["member.key", ".iad.swap", ".iad.swap/current"];
    modes.add(paths.map((path) => (statSync(join(dir, path)).mode & 0o777).toString(8)).join());
  });
  syncBuiltinESMExports();
  const umask = process.umask(0o077);
  try {
    write(dir, "new");
  } finally {
    process.umask(umask);
  }
  expect([...modes]).toEqual(["640,755,755"]);
});

test("a file system without links gets the files one by one", () => {
  write(dir, "old");
  vi.spyOn(fs, "linkSync").mockImplementation(() => {
    throw Object.assign(new Error("operation not permitted"), { code: "EPERM" });
  });
  expect(statesWhileWriting("new").map(pairIn)).toEqual(["new,old", "new,new"]);
  expect(readdirSync(dir).toSorted()).toEqual(NAMES);
});
