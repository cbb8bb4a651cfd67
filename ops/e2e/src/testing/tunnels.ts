/** A way to one agent for a host outside the fleet's network. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import type { Host } from "@patina/testkit";

/** Like `ssh -L`: its address is in no certificate, and is not the one at which the agent gets the connection. */
export async function tunnelTo({ ip, api }: Host): Promise<{ readonly url: string; readonly close: () => void }> {
  const server = createServer((near) => {
    const far = connect(Number(new URL(api).port), ip);
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const)
      one.on("error", () => other.destroy()).pipe(other);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return { url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, close: () => server.close() };
}
