/** Only recent releases of Node.js check for unread bytes. `npm run release -- tests` runs this file on one. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { forFirstRequest } from "./first-request.ts";

test("a request takes over a new connection on which the server has already written", async () => {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1").pause();
  const [[accepted]] = (await Promise.all([once(server, "connection"), once(socket, "connect")])) as [
    [Socket],
    unknown,
  ];
  onTestFinished(() => {
    for (const end of [socket, accepted]) end.destroy();
    server.close();
  });
  await new Promise((resolve) => accepted.write("HTTP/1.1 204 No Content\r\n\r\n", resolve));

  const sent = request({ createConnection: () => forFirstRequest(socket).resume() }).end();
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  expect(response.statusCode).toBe(204);
  expect(Object.hasOwn((socket as Socket & { _handle: object })._handle ?? {}, "hasPendingRead")).toBe(false);
});
