/** The DNS replies from the address that was asked, even if that address is on a bridge without a carrier. */
import { execFileSync } from "node:child_process";
import { needsRealNetwork } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const IDLE_BRIDGE = `link add idle0 type bridge
link add port0 type veth peer name port1
link set port0 master idle0
link set idle0 up
address add 172.17.0.1/16 dev idle0
address add fd00:17::1/64 dev idle0 nodad
`;
/** Sends a query from one address to another, and prints the address from which the reply comes. */
const ASK = `const [, from, to] = process.argv;
const socket = require("node:dgram").createSocket(to.includes(":") ? "udp6" : "udp4");
socket.on("message", (_, { address }) => socket.close(() => process.stdout.write(address)));
socket.bind(0, from, () => socket.send(Buffer.from("0001000000010000000000000000010001", "hex"), 8600, to));`;

test("a UDP query to an idle bridge is answered from the bridge's address", needsRealNetwork(), async () => {
  const fleet = await startQuietFleet({ iad: 0 }, {}, { network: "real" });
  onTestFinished(async () => fleet.stop());
  const host = await fleet.install("iad", { settings: { "dns.address": "[::]:8600" } });
  const run = (command: readonly string[], input = ""): string => {
    const [program = "", ...args] = [...host.within, ...command];
    return execFileSync(program, args, { input, encoding: "utf8", timeout: 20_000 });
  };
  run(["ip", "-batch", "-"], IDLE_BRIDGE);
  await host.start();
  expect(run([process.execPath, "-p", "Object.keys(os.networkInterfaces())"])).not.toContain("idle0");
  expect(run([process.execPath, "-e", ASK, "127.0.0.1", "172.17.0.1"])).toBe("172.17.0.1");
  expect(run([process.execPath, "-e", ASK, "::1", "fd00:17::1"])).toBe("fd00:17::1");
});
