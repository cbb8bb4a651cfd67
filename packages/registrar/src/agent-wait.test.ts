/** Which failures a starting registrar waits out. A real agent is in `ops/e2e`. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { freePorts } from "@patina/security/testing";
import { expect, onTestFinished, test } from "vitest";
import { waitForAgent } from "./agent-wait.ts";

async function serving(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const refusing = async (status: number, code: string): Promise<string> =>
  serving((_, response) => response.writeHead(status).end(JSON.stringify({ code, detail: code })));

/** Returns the first line of the log, at which the wait is stopped. */
async function firstLine(url: string, timeoutMs = 30_000): Promise<string> {
  const [client, stop] = [new PatinaClient(url, { timeoutMs }), new AbortController()];
  const ask = async (): Promise<unknown> => client.call(API.getLiveness);
  await waitForAgent(ask, (line) => stop.abort(line), stop.signal);
  return String(stop.signal.reason);
}

test("it waits for an agent that is absent, silent or not ready, and says why", async () => {
  expect(await firstLine("unix:/nonexistent/api.sock")).toMatch(/^waiting for the agent: .*ENOENT/);
  expect(await firstLine(`https://127.0.0.1:${await freePorts(1)}`)).toMatch(/^waiting for the agent: .*ECONNREFUSED/);
  expect(await firstLine(await serving(() => undefined), 50)).toMatch(/^waiting for the agent: .*timeout/);
  expect(await firstLine(await refusing(503, "not-ready"))).toBe("waiting for the agent: not-ready");
});

test("it does not wait after a refusal, or at an address that is no agent's", async () => {
  await expect(firstLine(await refusing(401, "credential-missing"))).rejects.toMatchObject({
    code: "credential-missing",
  });
  const other = await serving((_, response) => response.end("hello"));
  const revoked = await refusing(502, "agent-unreachable");
  for (const url of [other, other.replace("http:", "https:"), revoked])
    await expect(firstLine(url)).rejects.toMatchObject({ code: "agent-unreachable" });
});
