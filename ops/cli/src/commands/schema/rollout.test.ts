/** What `schema apply` and `schema drop` report after waiting. A small server sends each agent's answer. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { FleetAgent } from "@patina/operator";
import { expect, onTestFinished, test, vi } from "vitest";
import { waitForSchemaVersion } from "./rollout.ts";

async function agentAtVersion(name: string, version: number): Promise<FleetAgent> {
  const body = JSON.stringify({ sql: "", hash: `hash-${version}`, history: [{ version }] });
  const server = createServer((_, response) =>
    response.writeHead(200, { "content-type": "application/json" }).end(body),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { name, api: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test("a wait that times out does not fail, and names the agents that are behind", async () => {
  const [current, behind] = [await agentAtVersion("iad-1", 2), await agentAtVersion("iad-2", 1)];
  const applied = { version: 2, hash: "hash-2" };
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());

  await waitForSchemaVersion([current], applied, 0);
  expect(stderr).not.toHaveBeenCalled();
  expect(await waitForSchemaVersion([current, behind], applied, 0)).toMatchObject([{ agent: "iad-1" }]);
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining("waiting for iad-2 to confirm schema version 2"));
});
