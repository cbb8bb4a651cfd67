/** What the clients of the API and of Corrosion's listeners see while their agent is replaced. */
import { once } from "node:events";
import { rmSync } from "node:fs";
import { Agent, type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Frontend } from "@patina/daemon";
import type { WholeAgent } from "@patina/daemon/testing";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startAgent } from "./testing/corrosion-agent.ts";
import { CorrosionClient } from "./testing/corrosion-client.ts";

const frontend = new Frontend();
const connections = new Agent({ keepAlive: true });
let agent: WholeAgent;

beforeAll(async () => {
  agent = await startAgent("CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY);", { frontend });
  frontend.resume();
});
afterAll(async () => {
  connections.destroy();
  await frontend.close();
  await agent.stop();
});

function send(method: string, path: string) {
  const headers = { "content-type": "application/json" };
  const sent = request(agent.daemon.apiUrl + path, { method, headers, agent: connections });
  const answer = once(sent, "response").then(async (args) => {
    const [response] = args as [IncomingMessage];
    return { status: response.statusCode, body: await text(response), isReused: sent.reusedSocket };
  });
  return { sent, answer };
}

async function call(method: string, path: string, body?: unknown): ReturnType<typeof send>["answer"] {
  const { sent, answer } = send(method, path);
  sent.end(body === undefined ? undefined : JSON.stringify(body));
  return answer;
}

const put = async (id: string): ReturnType<typeof call> => call("PUT", "/v1/tables/jobs/rows", [{ id }]);

test("a running write ends at the old agent, and open connections go on at the next that is resumed", async () => {
  const client = new CorrosionClient(agent);
  onTestFinished(() => client.close());
  const stream = await client.open({ path: "/v1/updates/jobs" });
  await Promise.all([put("a"), put("b")]);
  const running = send("PUT", "/v1/tables/jobs/rows");
  running.sent.setHeader("expect", "100-continue").flushHeaders();
  await once(running.sent, "continue");

  const held = frontend.hold();
  const lookup = call("GET", "/v1/tables/jobs/rows?id=late");
  const overHttp2 = client.post("/v1/queries", "SELECT count(*) FROM jobs");
  running.sent.end('[{"id":"running"}]');
  await held;
  rmSync(join(agent.dir, "admin.sock"));
  await agent.restart(frontend); // This agent is never resumed, like one whose start fails.
  const command = client.admin("Ping");
  await agent.restart(frontend);
  await agent.write("INSERT INTO jobs VALUES ('late')");
  frontend.resume();

  expect(await running.answer).toMatchObject({ status: 200 });
  expect(await lookup).toMatchObject({ status: 200, isReused: true });
  expect((await overHttp2).text).toContain('{"row":[1,[4]]}');
  expect(await command).toEqual(["Success"]);
  expect(stream.stream.rstCode, "the stream must look broken, not complete").toBe(2);
});

test("only writes wait while writes are held", async () => {
  frontend.follow({ isSwitching: true, isImminent: true });
  const write = put("held");
  expect(await call("POST", "/v1/generation/check")).toMatchObject({ status: 200 });
  expect(await call("GET", "/v1/tables/jobs/rows?id=held")).toMatchObject({ status: 404 });
  frontend.follow({ isSwitching: false, isImminent: false });
  expect(await write).toMatchObject({ status: 200 });
});

test.each([true, false])("a running write may finish only if writes were accepted until then: %s", async (was) => {
  frontend.follow({ isSwitching: !was, isImminent: false });
  const running = send("PUT", "/v1/tables/jobs/rows");
  running.sent.setHeader("expect", "100-continue").flushHeaders();
  await once(running.sent, "continue");
  for (const _decision of [1, 2]) frontend.follow({ isSwitching: true, isImminent: true });
  expect(agent.daemon.frontend).toHaveProperty("isFinishingWrites", was);
  frontend.follow({ isSwitching: false, isImminent: false });
  running.sent.end("[]");
  await running.answer;
});

test("a write is refused if no agent comes within three seconds, and a read waits on", async () => {
  await frontend.hold();
  const read = call("GET", "/v1/tables/jobs/rows?id=refused");
  expect(await put("refused")).toMatchObject({ status: 503, body: expect.stringContaining("not-ready") as string });
  frontend.resume();
  expect(await read).toMatchObject({ status: 404 });
});
