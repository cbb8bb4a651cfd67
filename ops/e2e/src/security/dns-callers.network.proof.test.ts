/** A restricted DNS, asked from public addresses. They all belong to the host's own network namespace. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { needsRealNetwork, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const [STRANGER, NEIGHBOUR, ALLOWED] = ["203.0.113.9", "198.51.100.9", "203.0.113.10"];
/** A local route lets programs send from an address that no interface has. */
const NETWORKS = `link add port0 type veth peer name port1
link set port0 up
link set port1 up
address add 198.51.100.1/24 dev port0
route add local ${NEIGHBOUR} dev lo
route add local 203.0.113.0/24 dev lo
`;
/** Sends a query for the domain itself from an address, and prints the error's code if there is one. */
const ASK = `const [, from, to] = process.argv;
const resolver = new dns.promises.Resolver();
resolver.setLocalAddress(from);
resolver.setServers([to + ":8600"]);
resolver.resolveSoa("patina.internal").then(() => "answered", ({ code }) => code).then((it) => process.stdout.write(it));`;

test("a stranger is refused and reported until the fleet's file allows it", needsRealNetwork(), async () => {
  const fleet = await startQuietFleet({ iad: 0 }, {}, { network: "real" });
  onTestFinished(async () => fleet.stop());
  const host = await fleet.install("iad", { settings: { "dns.address": "[::]:8600", "dns.allow": [ALLOWED] } });
  const run = (command: readonly string[], input = ""): string => {
    const [program = "", ...args] = [...host.within, ...command];
    return execFileSync(program, args, { input, encoding: "utf8", timeout: 20_000 });
  };
  const askFrom = (from: string): string => run([process.execPath, "-e", ASK, from, host.ip]);
  const isReported = async (): Promise<boolean> =>
    JSON.stringify(await host.client.readiness()).includes(`the DNS has refused ${STRANGER}`);
  run(["ip", "-batch", "-"], NETWORKS);
  await host.start();
  expect([host.ip, NEIGHBOUR, ALLOWED, STRANGER].map(askFrom)).toEqual([
    "answered",
    "answered",
    "answered",
    "EREFUSED",
  ]);
  await until("the agent reports the stranger", isReported);

  writeFileSync(join(host.tlsDir, "dns-callers.txt"), `${STRANGER}\n`);
  await until("the finding clears", async () => !(await isReported()));
  expect(askFrom(STRANGER)).toBe("answered");
});
