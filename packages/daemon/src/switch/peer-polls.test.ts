/** A peer that is slow to respond is not asked again meanwhile, and is heard in the end. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { GENERATION_HEADER } from "../io/generation-question.ts";
import { PeerPolls } from "./peer-polls.ts";

test("a slow peer counts as silent, and a later poll takes its response", async () => {
  const waiting: ServerResponse[] = [];
  const peer = createServer((_, response) => waiting.push(response)).listen(0, "127.0.0.1");
  onTestFinished(() => peer.close().closeAllConnections());
  await once(peer, "listening");
  const address = `127.0.0.1:${(peer.address() as AddressInfo).port}`;
  const polls = new PeerPolls(10);
  const poll = async (): Promise<unknown> =>
    polls.poll({ nodeId: "peer", address }, { name: "iad", generation: 1 }, undefined);

  expect([await poll(), await poll()]).toEqual(["silent", "silent"]);
  await expect.poll(() => waiting.length).toBe(1);
  waiting[0]?.writeHead(204, { [GENERATION_HEADER]: "iad 2" }).end();
  await expect.poll(poll).toMatchObject({ generation: 2 });
  expect(waiting).toHaveLength(1);

  expect(await poll()).toBe("silent");
  await expect.poll(() => waiting.length).toBe(2);
});
