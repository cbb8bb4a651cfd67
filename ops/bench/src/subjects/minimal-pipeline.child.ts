/**
 * One end of the minimal pipeline. `near` takes a row over HTTP, stores it and sends it on; `far` stores it and tells a
 * subscriber. Neither compares, stamps, hashes or repairs anything.
 */
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo, Server } from "node:net";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { createServer as createTlsServer } from "node:tls";
import { MemberTls, parseCredentials } from "@patina/security";
import { BareDatabase } from "./databases.ts";
import type { PipelineEnd, PipelineOrder } from "./minimal-pipeline.ts";

interface Put {
  readonly id: string;
  readonly app: string;
  readonly address: string;
  readonly updated_ms: number;
}

process.once("disconnect", () => process.exit()); // The benchmark has ended, failed or was stopped.
const { path, credentials, node, far } = JSON.parse(process.argv[2] ?? "") as PipelineOrder;
const gate = new MemberTls(parseCredentials(credentials), []);
const db = new BareDatabase(path, far === undefined ? "NORMAL" : "FULL", "thread");

function keep({ id, app, address, updated_ms: n }: Put): void {
  const params = [id, app, "", "", address, 0n, 0n, 0n, BigInt(n), ""];
  db.upsert([{ params }]);
}

async function listening(server: Server): Promise<number> {
  return new Promise((resolve) => {
    server.listen(0, "127.0.0.1", () => resolve((server.address() as AddressInfo).port));
  });
}

/** Answers once the row is stored. */
async function serveNear(port: number): Promise<PipelineEnd> {
  const stream = gate.dial({ host: "127.0.0.1", port, node });
  stream.setNoDelay(true);
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      keep(JSON.parse(body) as Put);
      stream.write(`${body}\n`);
      response.end("{}");
    });
  });
  return { http: await listening(server), stream: port };
}

async function serveFar(): Promise<PipelineEnd> {
  const subscribers = new Set<ServerResponse>();
  const streams = createTlsServer(gate.serverOptions(), (stream) => {
    stream.setNoDelay(true);
    createInterface({ input: stream }).on("line", (line) => {
      const put = JSON.parse(line) as Put;
      keep(put);
      const told = `${JSON.stringify({ change: ["update", 1, [put.id, put.updated_ms], 1] })}\n`;
      for (const subscriber of subscribers) subscriber.write(told);
    });
  });
  const server = createServer((request, response) => {
    request.resume();
    response.write(`${JSON.stringify({ eoq: {} })}\n`);
    subscribers.add(response);
  });
  return { http: await listening(server), stream: await listening(streams) };
}

process.send?.(await (far === undefined ? serveFar() : serveNear(far)));
