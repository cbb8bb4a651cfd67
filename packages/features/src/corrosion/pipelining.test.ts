/** Corrosion's port has an HTTP server of its own, which must not mix up pipelined responses either. */
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { startAgent } from "./testing/corrosion-agent.ts";

test("the connection ends if a request was pipelined behind an offer to upgrade", async () => {
  const agent = await startAgent("CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY);");
  onTestFinished(async () => agent.stop());
  const query = (value: string, headers = ""): string => {
    const body = JSON.stringify(`SELECT '${value}'`);
    const content = `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n`;
    return `POST /v1/queries HTTP/1.1\r\nHost: 127.0.0.1\r\n${content}${headers}\r\n${body}`;
  };
  const socket = connect(agent.port, "127.0.0.1");
  socket.write(query("one", "Connection: upgrade\r\nUpgrade: h2c\r\n") + query("two"));
  const answers = await text(socket);
  expect(answers).toMatch(/^HTTP\/1\.1 200 .*Connection: close.*\["one"\]/s);
  expect(answers).not.toContain("two");
});
