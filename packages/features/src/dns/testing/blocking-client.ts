/** Sends queries while the test's own thread is blocked, as an agent's main thread is when it waits for the disk. */
import { spawnSync } from "node:child_process";
import * as dns from "dns-packet";
import { type Answered, dataOf, questionFor } from "./tiers.ts";

const CLIENT = `
  const [port, ...queries] = process.argv.slice(1);
  const socket = require("node:dgram").createSocket("udp4");
  const next = () => queries.length === 0 ? socket.close() : socket.send(Buffer.from(queries.shift(), "hex"), Number(port), "127.0.0.1");
  socket.on("message", (reply) => { console.log(reply.toString("hex")); next(); });
  next();`;
const GIVE_UP_MS = 5000;

/** The addresses or the code for each name, up to the first one that gets no reply. */
export function findWhileBlocked(port: number, names: readonly string[]): string[] {
  const queries = names.map((name) => questionFor(name).toString("hex"));
  const { stdout } = spawnSync(process.execPath, ["-e", CLIENT, String(port), ...queries], {
    encoding: "utf8",
    timeout: GIVE_UP_MS,
  });
  return stdout
    .split("\n")
    .filter(Boolean)
    .map((line) => {
      const { rcode, answers = [] } = dns.decode(Buffer.from(line, "hex")) as Answered;
      return answers.map(dataOf).sort().join(" ") || rcode;
    });
}
