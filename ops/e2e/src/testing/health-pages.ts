/** A service whose health depends on what a check asks, over HTTP and gRPC. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createHttp2Server, type Http2Session, type ServerHttp2Stream } from "node:http2";
import { text } from "node:stream/consumers";
import { freePorts } from "@patina/security/testing";

/** Longer than the timeout of Patina's own files, and far shorter than Consul's. */
const SLOW_MS = 2100;
const [SERVING, NOT_SERVING, NOT_FOUND] = [1, 2, "5"];

/** Returns addresses. Nothing listens at `closed`. */
export async function startHealthPages(): Promise<{ web: string; grpc: string; closed: string; stop: () => void }> {
  const port = await freePorts(3);
  const sessions = new Set<Http2Session>();
  const web = createServer((request, response) => void answerHttp(request, response).catch(() => response.destroy()));
  const grpc = createHttp2Server()
    .on("session", (session) => sessions.add(session))
    .on("stream", (stream: ServerHttp2Stream) => answerGrpc(stream));
  await once(web.listen(port, "127.0.0.1"), "listening");
  await once(grpc.listen(port + 1, "127.0.0.1"), "listening");
  const stop = (): void => {
    web.close().closeAllConnections();
    grpc.close();
    for (const session of sessions) session.destroy();
  };
  return { web: `127.0.0.1:${port}`, grpc: `127.0.0.1:${port + 1}`, closed: `127.0.0.1:${port + 2}`, stop };
}

/** `/STATUS`, `/to/STATUS`, `/slow`, and `/order`, which wants a method, a header and a body. */
async function answerHttp(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { url = "", method, headers } = request;
  const isOrder = (await text(request)) === "ping" && method === "POST" && headers["x-key"] === "k";
  if (url === "/slow") setTimeout(() => response.end(), SLOW_MS);
  else if (url === "/order") response.writeHead(isOrder ? 200 : 400).end();
  else if (url.startsWith("/to/")) response.writeHead(302, { location: url.slice("/to".length) }).end();
  else response.writeHead(Number(url.slice(1))).end();
}

/** The whole server and the service `up` serve, and `down` does not. */
function answerGrpc(stream: ServerHttp2Stream): void {
  let question = "";
  stream.on("error", () => undefined).on("data", (piece: Buffer) => (question += piece.toString("latin1")));
  stream.on("end", () => {
    if (stream.destroyed) return;
    const status = { "": SERVING, "\n\x02up": SERVING, "\n\x04down": NOT_SERVING }[question.slice(5)];
    const headers = { ":status": 200, "content-type": "application/grpc" };
    if (status === undefined) return stream.respond({ ...headers, "grpc-status": NOT_FOUND }, { endStream: true });
    stream.respond(headers, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.end(Buffer.from([0, 0, 0, 0, 2, 8, status]));
  });
}
