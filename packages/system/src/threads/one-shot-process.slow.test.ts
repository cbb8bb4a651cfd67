/** The queue of one-shot processes, and how each of them ends. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, expect, test } from "vitest";
import { OneShotProcess, REQUESTS_WAITING_MAX } from "./one-shot-process.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-one-shot-"));
afterAll(() => rmSync(dir, { recursive: true }));

/** A second copy at the same time could not create the directory. */
const PROGRAM = `
import { mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { serveOneRequest } from "${new URL("../index.ts", import.meta.url).href}";
process.chdir(${JSON.stringify(dir)});
serveOneRequest(async (name) => {
  if (name === "throws") throw new Error("no luck");
  if (name === "dies") process.kill(process.pid, "SIGKILL");
  if (name === "is stopped") return new Promise(() => process.kill(process.pid, "SIGTERM"));
  if (name === "freezes") process.kill(process.pid, "SIGSTOP");
  if (name === "computes") for (const end = Date.now() + 7000; Date.now() < end; );
  if (name === "hangs") for (writeFileSync("hangs", ""); ; );
  mkdirSync("busy");
  await delay(20);
  rmdirSync("busy");
  return name === "pid" ? process.pid : name;
});`;
const program = pathToFileURL(join(dir, "program.mjs"));
writeFileSync(program, PROGRAM);

test("requests wait for their turn, and fail above the limit", async () => {
  const work = new OneShotProcess(program, "drilling");
  const asked = Array.from({ length: REQUESTS_WAITING_MAX + 1 }, async (_, name) => work.run(name));
  await expect(work.run(-1)).rejects.toMatchObject({ code: "too-many" });
  expect(await Promise.all(asked)).toEqual(asked.map((_, name) => name));
});

test("the work runs in another process, which has ended when the answer comes", async () => {
  const pid = Number(await new OneShotProcess(program, "drilling").run("pid"));
  expect(() => process.kill(pid, 0)).toThrow("ESRCH");
});

test("an error or a death fails only its own request", async () => {
  const work = new OneShotProcess(program, "drilling");
  await expect(work.run("throws")).rejects.toMatchObject({ code: "store-failed", message: "no luck" });
  await expect(work.run("dies")).rejects.toThrow("drilling failed: its process exited with SIGKILL");
  expect(await work.run("next")).toBe("next");
});

test("a frozen process is killed and cleaned up after, and a busy one is not", async () => {
  let cleanUps = 0;
  const work = new OneShotProcess(program, "drilling", {
    silentSecondsMax: 5,
    cleanUp: async () => {
      cleanUps++;
    },
  });
  const busy = new OneShotProcess(program, "drilling", { silentSecondsMax: 5 }).run("computes");
  await expect(work.run("freezes")).rejects.toThrow("no sign of life for 5 s");
  expect([await busy, await work.run("next"), cleanUps]).toEqual(["computes", "next", 1]);
});

test("a process that is stopped with its agent's group sends the caller to another agent", async () => {
  await expect(new OneShotProcess(program, "drilling").run("is stopped")).rejects.toMatchObject({ code: "not-ready" });
});

test("closing ends a busy process, and fails the waiting requests", async () => {
  const work = new OneShotProcess(program, "drilling");
  const asked = [work.run("hangs"), work.run("waits")];
  const cut = asked.map(async (one) => expect(one).rejects.toMatchObject({ code: "not-ready" }));
  await expect.poll(() => existsSync(join(dir, "hangs")), { timeout: 20_000 }).toBe(true);
  await work.close();
  await Promise.all(cut);
});
