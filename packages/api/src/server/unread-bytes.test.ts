/** Clients that read nothing are closed once they hold too much together. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { UnreadBytes } from "./unread-bytes.ts";

/** More than the kernel takes. */
const ANSWER = Buffer.alloc(48 << 20);

test("those that stalled first go, and a client that has read its answer stays", async () => {
  const unread = new UnreadBytes({
    bytesMax: 2 * ANSWER.length,
    patienceMs: 0,
    hardBytesMax: Infinity,
    lookEveryMs: 10,
  });
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const served: Socket[] = [];
  for (const isReading of [true, false, false, false, false]) {
    const client = connect((server.address() as AddressInfo).port, "127.0.0.1").on("error", () => undefined);
    const [socket] = (await once(server, "connection")) as [Socket];
    onTestFinished(() => [client, socket].forEach((it) => it.destroy()));
    unread.watch(socket.on("error", () => undefined));
    served.push(socket);
    const written = new Promise((resolve) => socket.write(ANSWER, resolve));
    if (!isReading) continue;
    client.resume();
    await written;
  }
  await expect
    .poll(() => served.map((it) => it.destroyed), { timeout: 30_000 })
    .toEqual([false, true, true, false, false]);
});
