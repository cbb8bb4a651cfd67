/** `npm run proof` in a small repository of its own, with the real git, vitest and reporter. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { needs, needsAll, needsLinux } from "@patina/base/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import type { PlantedBug } from "./planted-bug.ts";
import { readResults, type Result, RESULTS_FILE } from "./results.ts";
import { runTestFile } from "./test-run.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const IMPORTS = `import { spawn } from "node:child_process"; import * as fs from "node:fs"; import { expect, test } from "vitest";
import { newSeeds, sized as bySize, skipBecause } from "@patina/base/testing";\n`;
const PASSES = `test("passes", () => expect(1).toBe(1));`;
const LACKS_PROGRAM = `${PASSES} test("lacks", skipBecause("not installed: it"), () => {});`;
/** Starts a program in another session, as the test kit does, and hangs. It passes if the file `pid` exists. */
const HANGS_ONCE = `test("hangs", async () => {
  if (fs.existsSync("pid")) return;
  fs.writeFileSync("tmp", process.env.TMPDIR);
  fs.writeFileSync("pid", String(spawn(process.execPath, ["-e", "setInterval(() => {}, 1000)"], { detached: true }).pid));
  await new Promise(() => {});
});`;
const [A, B, C] = ["ops/a.proof.test.ts", "ops/b.proof.test.ts", "ops/c.sized.test.ts"];

class Repository {
  readonly dir = mkdtempSync(join(tmpdir(), "patina-proofs-"));

  constructor(files: Readonly<Record<string, string>>, bugs: readonly PlantedBug[] = []) {
    onTestFinished(() => rmSync(this.dir, { recursive: true }));
    for (const dir of ["packages", "regional", "global", "ops/proofs", "node_modules"])
      mkdirSync(join(this.dir, dir), { recursive: true });
    for (const path of ["node_modules/vitest", "node_modules/@patina"])
      symlinkSync(join(ROOT, path), join(this.dir, path));
    for (const name of ["vitest.config.ts", "summary-reporter.ts", "sandbox-pool.ts"])
      cpSync(join(ROOT, "ops/dev", name), join(this.dir, "ops/dev", name));
    this.write("package.json", '{ "type": "module" }');
    this.useSqlite("1.0.0");
    this.write(".gitignore", "node_modules\npid\ntmp\n");
    this.write("ops/dev/mutants/planted.mjs", `export const PLANTED = ${JSON.stringify(bugs)};`);
    for (const [path, source] of Object.entries(files)) this.write(path, IMPORTS + source);
    this.git("init");
    this.commit();
  }

  write(path: string, content: string): void {
    mkdirSync(dirname(join(this.dir, path)), { recursive: true });
    writeFileSync(join(this.dir, path), content);
  }

  useSqlite(version: string): void {
    this.write("package-lock.json", JSON.stringify({ packages: { "node_modules/better-sqlite3": { version } } }));
  }

  read(path: string): string {
    return existsSync(join(this.dir, path)) ? readFileSync(join(this.dir, path), "utf8") : "";
  }

  git(...args: string[]): string {
    const env = { PATH: process.env["PATH"], GIT_CONFIG_NOSYSTEM: "1" };
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.test"];
    return execFileSync("git", [...author, ...args], { cwd: this.dir, env, encoding: "utf8", stdio: "pipe" }).trim();
  }

  commit(): void {
    this.git("add", "--all");
    this.git("commit", "--message", "Change");
  }

  start(...args: string[]) {
    const options = { cwd: this.dir, env: { PATH: process.env["PATH"] } };
    const child = spawn(process.execPath, [join(ROOT, "ops/proofs/src/main.ts"), ...args], options);
    const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
    return { child, ended: ended.then(([out, err]) => ({ status: child.exitCode, out: out + err })) };
  }

  async proof(...args: string[]): Promise<{ status: number | null; out: string }> {
    return this.start(...args).ended;
  }

  get outcomes(): Record<string, string> {
    return Object.fromEntries([...readResults(this.dir)].map(([name, { outcome }]) => [name, outcome]));
  }

  setResults(...results: Partial<Result>[]): void {
    const usual = { outcome: "passed", commit: "old", at: "2020-01-01T00:00:00Z", seconds: 1 };
    this.write(RESULTS_FILE, results.map((result) => JSON.stringify({ ...usual, ...result })).join("\n"));
  }
}

const namesIn = (out: string): string[] => out.match(/^ops\/\S+\.ts/gm) ?? [];

function isRunning(pid: string): boolean {
  const stat = `/proc/${pid}/stat`;
  return existsSync(stat) && !readFileSync(stat, "utf8").includes(") Z ");
}

describe("the proof runner", needsAll(needs("git"), needsLinux("/proc")), () => {
  test("tells the outcomes apart, and gives a proof its full size and a printed seed that it keeps until it passes", async () => {
    const repository = new Repository({
      [A]: `test("fails", () => { throw new Error("seeds " + newSeeds(1)); });`,
      [B]: LACKS_PROGRAM,
      [C]: `test("is full", () => expect(bySize(1, 2)).toBe(2));`,
      "ops/d.slow.test.ts": PASSES,
    });
    const { status, out } = await repository.proof();
    expect(repository.outcomes).toEqual({ [A]: "failed", [B]: "cannot run here", [C]: "passed" });
    expect(out).toMatch(/\(--seed (\d+)\)\n {2}Error: seeds \1\n/);
    expect(status).toBe(1);
    const listed = await repository.proof("--list");
    expect(listed.out).toMatch(/> fails\n.*cannot run here on \w+: not installed: it\n1 of 3 /);
    expect(listed.status).toBe(1);
    expect((await repository.proof(A)).out).toContain(/Error: seeds \d+/.exec(out)?.[0]);
  });

  test.each(["SIGINT", "SIGKILL"] as const)("leaves nothing behind after %s, and continues there", async (signal) => {
    const repository = new Repository({ [A]: PASSES, [B]: HANGS_ONCE, [C]: PASSES });
    const { child, ended } = repository.start();
    await expect.poll(() => repository.read("pid"), { timeout: 120_000 }).not.toBe("");
    expect((await repository.proof()).out).toContain("already running");
    child.kill(signal);
    expect((await ended).status).toBe(signal === "SIGINT" ? 3 : null);
    await expect
      .poll(() => [isRunning(repository.read("pid")), existsSync(repository.read("tmp"))])
      .toEqual([false, false]);
    expect(repository.outcomes).toEqual({ [A]: "passed", [B]: "interrupted" });
    repository.commit();
    const { status, out } = await repository.proof();
    expect([status, namesIn(out)]).toEqual([0, [B, C]]);
  });

  test("ends the programs that a finished test has left running", async () => {
    const repository = new Repository({ [A]: HANGS_ONCE.replace("await new Promise(() => {});", "") });
    expect((await repository.proof()).status).toBe(0);
    await expect.poll(() => isRunning(repository.read("pid"))).toBe(false);
  });

  test("takes the oldest result first, passes over an entry that cannot fit, and stops at its budget", async () => {
    const repository = new Repository({ [A]: PASSES, [B]: HANGS_ONCE, [C]: PASSES });
    const at = (day: number): string => `2020-01-0${day}T00:00:00Z`;
    const long = { name: C, at: at(1), seconds: 600 };
    repository.setResults({ name: A, at: at(3) }, { name: B, at: at(2), seconds: 0 }, long, { name: "deleted" });
    const { status, out } = await repository.proof("--minutes", "0.1");
    expect([status, namesIn(out)]).toEqual([3, [C, B]]);
    expect(out).toContain("0 passed, 0 failed, 1 interrupted, 0 cannot run here, 2 not started");
    expect(out).toContain("Commit that file now only if the work has to pause.");
    expect(repository.outcomes).toEqual({ [A]: "passed", [B]: "interrupted", [C]: "passed" });
  });

  test("counts a result for its commit and earlier ones, and never for uncommitted code", async () => {
    const repository = new Repository({ [A]: PASSES });
    const statusSince = async (commit: string) => (await repository.proof("--list", "--since", commit)).status;
    repository.write("ops/new.ts", "");
    await repository.proof();
    expect(await statusSince("HEAD")).toBe(1);
    repository.commit();
    await repository.proof();
    repository.write("ops/newer.ts", "");
    repository.commit();
    expect(await Promise.all(["HEAD~2", "HEAD~1", "HEAD", "unknown"].map(statusSince))).toEqual([0, 0, 1, 2]);
  });

  test("counts a result only for its libraries, and leaves the record's commit to the user", async () => {
    const repository = new Repository({ [A]: PASSES });
    expect((await repository.proof()).out).toContain(`Commit ${RESULTS_FILE} once`);
    expect(repository.git("status", "--porcelain", "--untracked-files")).toBe(`?? ${RESULTS_FILE}`);
    repository.useSqlite("2.0.0");
    repository.commit();
    const { status, out } = await repository.proof("--list", "--since", "HEAD~1");
    expect([status, out]).toEqual([1, expect.stringMatching(/passed on \w+, without today's libraries\n0 of 1 /)]);
  });

  test("counts no result if a file was edited meanwhile, even if the edit is gone", async () => {
    const edits = `test("edits", () => fs.writeFileSync("package.json", fs.readFileSync("package.json")));`;
    const repository = new Repository({ [A]: edits });
    await repository.proof();
    expect((await repository.proof("--list")).out).toMatch(/passed on \w+-dirty\n0 of 1 /);
  });

  test("runs a baseline once for each test file and commit, and plants bugs only in a copy", async () => {
    const [file, checker] = ["packages/a/src/sum.ts", "packages/a/src/sum.test.ts"];
    const bug = { file, from: "1 + 2", test: checker };
    const files = {
      [file]: "export const sum: number = 1 + 2;",
      "ops/sum.sh": "echo $((1 + 2))",
      [checker]: `import { sum } from "./sum.ts"; test("adds", () => expect(sum).toBe(3));
        test("has a script", () => expect(fs.readFileSync("ops/sum.sh", "utf8")).toContain("+"));`,
    };
    const repository = new Repository(files, [
      { ...bug, name: "wrong", to: "1 - 2" },
      { ...bug, name: "in a script", file: "ops/sum.sh", to: "1 - 2" },
      { ...bug, name: "harmless", to: "2 + 1" },
    ]);
    const baselinesOf = async (...args: string[]) => (await repository.proof(...args)).out.match(/^baseline/gm)?.length;
    expect([await baselinesOf(), await baselinesOf()]).toEqual([1, undefined]);
    expect(repository.outcomes).toMatchObject({
      "bug: wrong": "passed",
      "bug: in a script": "passed",
      "bug: harmless": "failed",
    });
    expect(repository.git("diff")).toBe("");
    repository.write(checker, repository.read(checker).replace("toBe(3)", "toBe(4)"));
    repository.commit();
    expect(await baselinesOf()).toBe(1);
    expect(readResults(repository.dir).get("bug: wrong")?.detail).toBe(`${checker} fails without the bug`);
  });

  test("refuses bad input and a damaged record, and changes nothing", async () => {
    const repository = new Repository({ [A]: PASSES });
    for (const args of [
      ["--minutes", "soon"],
      ["a.proof", "misspelt"],
    ])
      expect(await repository.proof(...args)).toEqual({
        status: 2,
        out: expect.stringContaining(`"${args[1]}"`) as string,
      });
    repository.write(RESULTS_FILE, "<<<<<<< HEAD\n");
    expect(await repository.proof()).toEqual({ status: 2, out: expect.stringContaining("line 1 of ") as string });
    expect(repository.read(RESULTS_FILE)).toBe("<<<<<<< HEAD\n");
  });

  test.for([
    { what: "hangs", source: HANGS_ONCE, secondsMax: 1, env: {}, said: /not finished within 1 s/ },
    { what: "lacks a program in CI", source: LACKS_PROGRAM, env: { PATINA_NO_SKIPS: "1" }, said: /not installed/ },
  ])("reports a failure for a file that $what", async ({ source, secondsMax = 120, env, said }, { signal }) => {
    const { dir } = new Repository({ [A]: source });
    const { failures } = await runTestFile(
      { name: A, file: A, env, secondsMax },
      { dir, log: join(dir, "log"), signal },
    );
    expect(failures.map((failure) => failure.test)).toEqual([expect.stringMatching(said)]);
  });
});
