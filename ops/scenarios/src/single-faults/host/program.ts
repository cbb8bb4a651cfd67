/** The one process on each worker that runs its machines and its deploy, and sends the requests of its three clients. */
import type { RequestOptions } from "node:http";
import { messageOf } from "@patina/base";
import { type Client, CLIENTS, type Request } from "../judge.ts";
import { ask } from "./ask.ts";
import { Deploy } from "./deploy.ts";
import { CRASH_SIGNAL, type HostOrder, type Line, sharedMs } from "./order.ts";
import { PlainDns } from "./plain-dns.ts";

const REQUEST_EVERY_MS = 250;

const order = JSON.parse(process.argv[2] ?? "") as HostOrder;
const { host, ports } = order;
const plain = new PlainDns();
const ENTRANCES: Readonly<Record<Client, () => RequestOptions>> = {
  "example proxy": () => ({ host: "127.0.0.1", port: ports.example }),
  HAProxy: () => ({ host: "127.0.0.1", port: ports.haproxy }),
  "plain DNS client": () => plain.pick(),
};

function print(line: Line): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

async function send(client: Client): Promise<Request> {
  const sent = { host, client, sentMs: sharedMs() };
  try {
    const { status, body } = await ask(ENTRANCES[client]());
    return status === 200 ? { ...sent, answeredBy: body } : { ...sent, error: `status ${status}` };
  } catch (thrown) {
    return { ...sent, error: messageOf(thrown) };
  }
}

for (const client of CLIENTS) {
  // In the order of sending, so that the last line tells up to when all requests are known.
  let printed = Promise.resolve();
  setInterval(() => {
    const sending = send(client);
    printed = printed.then(async () => print(await sending));
  }, REQUEST_EVERY_MS);
}

void plain.follow(order.dns);
if (order.deploy !== undefined) {
  const deploy = new Deploy(host, order.deploy);
  process.on(CRASH_SIGNAL, () => deploy.toggleCrash());
  await deploy.run(() => print({ host, replacedMs: sharedMs() }));
}
