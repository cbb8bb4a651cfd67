/** The compared systems must stop completely: a client or server that is left would keep the benchmark alive. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { needs } from "@patina/base/testing";
import { afterAll, beforeAll, expect, test } from "vitest";

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-peers-"));
});
afterAll(() => rmSync(dir, { recursive: true }));

/**
 * Starts a system in a process of its own, delivers one message, and stops the system. The process is killed if it does not
 * end.
 */
async function stopped(file: string, peer: string): Promise<string> {
  const url = new URL(`./${file}.ts`, import.meta.url).href;
  const script = `
    const { ${peer} } = await import("${url}");
    const peer = await ${peer}.start("${dir}", 400);
    await peer.deliver(1);
    await peer.stop();
    process.on("exit", () => console.log("ended"));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", script], {
    timeout: 50_000,
  });
  return stdout;
}

test("the process ends after measuring etcd", needs("etcd"), async () => {
  expect(await stopped("etcd", "EtcdCluster")).toBe("ended\n");
});
