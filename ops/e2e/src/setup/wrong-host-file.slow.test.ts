/** `patina join` refuses a host file that would break the host's running agent, before it replaces any file. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, type Host, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
let host: Host;
beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 }, {}, { spawnSetup: true });
  host = fleet.host("iad-1");
});
afterAll(async () => fleet.stop());

async function expectRefused(added: string, reason: string, edit = (config: string) => config): Promise<void> {
  const path = join(fleet.dir, "wrong.machine");
  await outputOf(fleet.patina("fleet", "add", ...added.split(" "), "--out", path));
  const file = JSON.parse(readFileSync(path, "utf8")) as { config: string };
  writeFileSync(path, JSON.stringify({ ...file, config: edit(file.config) }));
  const installed = (): unknown => [
    readdirSync(host.etc, { recursive: true }),
    [host.config, join(host.tlsDir, "member.key")].map((it) => readFileSync(it, "utf8")),
  ];
  const before = installed();
  expect(await host.join(path)).toMatchObject({ status: 78, stderr: expect.stringContaining(reason) });
  expect(installed()).toEqual(before);
}

test("the file of another worker", async () => {
  await expectRefused("iad-2 --region iad --address localhost", "which is running");
});

test("a router that was added under another spelling of the worker's address", async () => {
  await expectRefused("router --global --address 127.0.0.1", "exactly the same --address", (config) =>
    config.replace("0.0.0.0:7946", host.gossip),
  );
});

test("a DNS port that another program holds", async () => {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  onTestFinished(() => void socket.close());
  await once(socket, "listening");
  await outputOf(fleet.patina("fleet", "init", "--dns", `127.0.0.1:${socket.address().port}`));
  await expectRefused(`iad-1 --region iad --address ${host.address}`, "EADDRINUSE");
});
