/** A store's directory, used by real processes with different users, groups and umasks. */
import { execFile, spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { needs, needsOtherUsers } from "@patina/base/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { shareDirectory } from "./share-directory.ts";

interface User {
  readonly uid: number;
  readonly groups: readonly number[];
  readonly umask: number;
  /** Without `mkdir`, the store creates folders in its own process. */
  readonly path?: string;
}

const GROUP = 61_000;
const FIRST: User = { uid: 61_001, groups: [GROUP], umask: 0o077 };
const SECOND: User = { uid: 61_002, groups: [GROUP], umask: 0o077 };
const OPERATOR: User = { uid: 61_003, groups: [GROUP], umask: 0o000 };
const STRANGER: User = { uid: 61_004, groups: [], umask: 0o077 };
const ROOT: User = { uid: 0, groups: [], umask: 0o022 };
const SOURCE = new URL("./file-object-store.ts", import.meta.url).href;

let dir: string;
let store: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-shared-"));
  chmodSync(dir, 0o755);
  store = join(dir, "store");
});
afterEach(() => rmSync(dir, { recursive: true }));

function makeStore(uid: number, gid: number, mode: number): void {
  mkdirSync(store);
  chownSync(store, uid, gid);
  chmodSync(store, mode);
}

/** The value of an expression, or its error. The process loads the code as root, since the checkout may be closed to others. */
async function as({ uid, groups, umask, path }: User, expression: string): Promise<unknown> {
  const script = `
    const { FileObjectStore } = await import(${JSON.stringify(SOURCE)});
    process.setgroups(${JSON.stringify(groups)}); process.setgid(${uid}); process.setuid(${uid}); process.umask(${umask});
    const store = new FileObjectStore(${JSON.stringify(store)});
    const put = (key) => store.putIfAbsent(key, Buffer.from(key));
    const get = async (key) => String(await store.get(key));
    const result = await (async () => ${expression})().catch(({ code, message, hint }) => ({ code, message, hint }));
    process.stdout.write(JSON.stringify(result ?? null));`;
  const env = { PATH: path ?? process.env["PATH"] };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", script], { env });
  return JSON.parse(stdout);
}

function rightsOf(path: string): string {
  const { uid, gid, mode } = lstatSync(path);
  return `${uid}:${gid} ${(mode & 0o7777).toString(8)}`;
}

const namesIn = (path: string): string[] => readdirSync(path, { recursive: true, encoding: "utf8" }).toSorted();

/** The different owners and modes of everything in the store. */
const rightsInStore = (): string[] => [...new Set(namesIn(store).map((it) => rightsOf(join(store, it))))].toSorted();

const denied = (hint: string): unknown =>
  expect.objectContaining({ code: "object-store-access-denied", hint: expect.stringContaining(hint) });

describe("a setgid directory that its group may write to", needsOtherUsers(), () => {
  test.each(["2770", "2777"])("serves all members and root, and no other user, with the mode %s", async (mode) => {
    makeStore(0, GROUP, Number.parseInt(mode, 8));
    const users = [ROOT, FIRST, SECOND, OPERATOR];
    for (const [n, user] of users.entries()) expect(await as(user, `put("v1/iad/${n}/a")`)).toBe("created");
    expect(new Set(rightsInStore().map((it) => it.replace(/^\d+/, "")))).toEqual(
      new Set([`:${GROUP} 2770`, `:${GROUP} 660`]),
    );
    expect(await as(STRANGER, 'get("v1/iad/0/a")')).toEqual(denied(`usermod --append --groups ${GROUP} 61004`));
    for (const [n, user] of users.entries()) {
      const key = `v1/iad/${(n + 1) % users.length}/a`;
      const steps = `[await get("${key}"), await put("${key}"), await store.delete("${key}"), await put("${key}")]`;
      expect(await as(user, steps)).toEqual([key, "exists", null, "created"]);
    }
  });

  test("lets several users create the same folders at once, with one winner for each object", async () => {
    makeStore(0, GROUP, 0o2770);
    const puts = 'Promise.all(Array.from({ length: 20 }, (_, n) => put("v1/iad/claims/" + n + "/0.json")))';
    const outcomes = (await Promise.all([FIRST, SECOND, ROOT].map(async (user) => as(user, puts)))).flat();
    expect(outcomes.map(String).toSorted()).toEqual([
      ...Array<string>(20).fill("created"),
      ...Array<string>(40).fill("exists"),
    ]);
  });

  test.each([FIRST, ROOT])("passes its rights on to a store that user $uid creates below it", async (user) => {
    makeStore(0, GROUP, 0o2770);
    store = join(store, "new/store");
    expect(await as(user, 'put("v1/iad/a")')).toBe("created");
    expect(rightsOf(store)).toBe(`${user.uid}:${GROUP} 2770`);
    expect(await as(SECOND, '[await get("v1/iad/a"), await put("v1/fra/b")]')).toEqual(["v1/iad/a", "created"]);
  });

  test("is also shared on a host without mkdir", async () => {
    makeStore(0, GROUP, 0o2770);
    expect(await as({ ...FIRST, path: dir }, 'put("v1/iad/a")')).toBe("created");
    expect(rightsInStore()).toEqual([`${FIRST.uid}:${GROUP} 2770`, `${FIRST.uid}:${GROUP} 660`]);
  });

  test("is tried without a trace, and a file that only root can read is found", async () => {
    makeStore(0, GROUP, 0o2770);
    const trial = 'store.assertWritable().then(() => store.assertCanReadAndWrite("v1/iad"))';
    expect([await as(FIRST, trial), namesIn(store)]).toEqual([null, []]);
    await as(SECOND, 'put("v1/iad/spare/a")');
    writeFileSync(join(store, "v1/iad/spare/b"), "", { mode: 0o600 });
    expect(await as(FIRST, trial)).toEqual(denied(`\`patina checkpoint share file://${store} --group ${GROUP}\``));
  });
});

describe("any other directory", needsOtherUsers(), () => {
  test.each([
    ["777", 0],
    ["1777", 0],
    ["2755", FIRST.uid],
  ])("keeps an agent's checkpoints private with the mode %s", async (mode, owner) => {
    makeStore(owner, GROUP, Number.parseInt(mode, 8));
    await as(FIRST, 'put("v1/iad/a")');
    expect(await as(ROOT, 'put("v1/iad/epochs/b")')).toBe("created");
    for (const rights of rightsInStore()) expect(rights).toMatch(/^61001:\d+ (600|2?700)$/);
    expect(await as(FIRST, 'get("v1/iad/epochs/b")')).toBe("v1/iad/epochs/b");
    expect(await as(SECOND, 'get("v1/iad/a")')).toEqual(denied("--group patina-store`"));
  });

  test("gives its owner what root writes there, also before the owner's first write", async () => {
    makeStore(FIRST.uid, FIRST.uid, 0o755);
    await as(ROOT, 'store.now().then(() => put("v1/iad/a"))');
    expect(rightsInStore()).toEqual(["61001:61001 600", "61001:61001 700"]);
    expect(await as(FIRST, '[await get("v1/iad/a"), await put("v1/iad/b")]')).toEqual(["v1/iad/a", "created"]);
  });

  test("keeps the rights that a default ACL gives, when root writes there", needs("setfacl"), async ({ skip }) => {
    makeStore(FIRST.uid, FIRST.uid, 0o700);
    const acl = `u:${SECOND.uid}:rwx,d:u:${FIRST.uid}:rwx,d:u:${SECOND.uid}:rwx`;
    if (spawnSync("setfacl", ["-m", acl, store]).status !== 0) skip("this file system has no ACLs");
    expect(await as(ROOT, 'put("v1/iad/a")')).toBe("created");
    for (const user of [FIRST, SECOND]) expect(await as(user, 'get("v1/iad/a")')).toBe("v1/iad/a");
    expect(await as(STRANGER, 'get("v1/iad/a")')).toMatchObject({ code: "object-store-access-denied" });
  });

  test.each([".tmp", "v1", "v1/iad"])("does not lead root elsewhere through a link at %s", async (name) => {
    makeStore(FIRST.uid, FIRST.uid, 0o700);
    await as(FIRST, 'put("v1/fra/a")');
    const outside = join(dir, "outside");
    mkdirSync(outside);
    rmSync(join(store, name), { recursive: true, force: true });
    symlinkSync(outside, join(store, name));
    expect(await as(ROOT, 'put("v1/iad/m/a")')).toMatchObject({
      message: expect.stringContaining(`${join(store, name)} is a symbolic link`),
    });
    expect([namesIn(outside), lstatSync(outside).uid]).toEqual([[], 0]);
  });

  test("is named in root's errors by its own path", async () => {
    makeStore(0, 0, 0o700);
    writeFileSync(join(store, "v1"), "");
    expect(await as(ROOT, 'put("v1/a")')).toMatchObject({ message: expect.stringContaining(`'${store}/v1'`) });
  });
});

describe("sharing an existing store", needsOtherUsers(), () => {
  beforeEach(async () => {
    makeStore(FIRST.uid, FIRST.uid, 0o755);
    await as(FIRST, 'put("v1/iad/a")');
  });

  test("opens it to the group, closes it to others, and changes nothing the second time", async () => {
    writeFileSync(join(store, "v1/iad/b"), "of root", { mode: 0o644 });
    mkdirSync(join(store, "lost+found"), 0o700);
    expect(await shareDirectory(store, GROUP)).toEqual({ changed: 6, skipped: [] });
    expect([rightsOf(store), rightsOf(join(store, "lost+found"))]).toEqual([`61001:${GROUP} 2770`, "0:0 700"]);
    const steps = '[await get("v1/iad/b"), await put("v1/iad/m/c"), (await store.list("")).length]';
    expect(await as(SECOND, steps)).toEqual(["of root", "created", 3]);
    expect(await shareDirectory(store, GROUP)).toEqual({ changed: 0, skipped: [] });
  });

  test("changes nothing outside it through a link", async () => {
    const [folder, file] = [join(dir, "folder"), join(dir, "folder/file")];
    mkdirSync(folder, 0o700);
    writeFileSync(file, "", { mode: 0o600 });
    symlinkSync(folder, join(store, "v1/to-folder"));
    symlinkSync(file, join(store, "v1/to-file"));
    linkSync(file, join(store, "v1/hard"));
    const { skipped } = await shareDirectory(store, GROUP);
    const names = ["hard", "to-file", "to-folder"];
    expect(skipped.map(({ path }) => path).toSorted()).toEqual(names.map((name) => join(store, "v1", name)));
    expect([rightsOf(folder), rightsOf(file)]).toEqual(["0:0 700", "0:0 600"]);
  });

  test("refuses a directory that has other content", async () => {
    await expect(shareDirectory(dir, GROUP)).rejects.toMatchObject({ code: "bad-request" });
    expect([rightsOf(dir), rightsOf(store)]).toEqual(["0:0 755", "61001:61001 755"]);
  });
});

test("sharing reaches the files that are being written meanwhile", needsOtherUsers(), async () => {
  makeStore(FIRST.uid, FIRST.uid, 0o700);
  const writeUntilStopped = `Promise.all(Array.from({ length: 32 }, async (_, writer) => {
    for (let n = 0; (await store.head("v1/stop")) === undefined; n++) await put("v1/iad/" + writer + "/" + n);
  }))`;
  const writing = as(FIRST, writeUntilStopped);
  const countFolders = (): number =>
    existsSync(join(store, "v1/iad")) ? readdirSync(join(store, "v1/iad")).length : 0;
  await expect.poll(countFolders).toBe(32);
  await shareDirectory(store, GROUP);
  await as(FIRST, 'put("v1/stop")');
  await writing;
  expect(rightsInStore()).toEqual([`${FIRST.uid}:${GROUP} 2770`, `${FIRST.uid}:${GROUP} 660`]);
});
