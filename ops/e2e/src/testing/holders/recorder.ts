/** The holder as a server. It listens at the address of a router that is switched off, and records what it is sent. */
import { once } from "node:events";
import { createServer, type Server } from "node:https";
import type { Socket } from "node:net";
import type { KeyPair } from "@patina/security";

export class Recorder {
  readonly requests: { readonly from: string; readonly path: string; readonly authorization: string }[] = [];
  /** The caller's address, for each connection that has been closed. */
  readonly closed: string[] = [];
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor({ certificate: cert, key }: KeyPair) {
    this.#server = createServer({ cert, key, keepAliveTimeout: 0 }, ({ socket, url: path = "", headers }, response) => {
      this.requests.push({ from: socket.remoteAddress ?? "", path, authorization: headers.authorization ?? "" });
      response.writeHead(path === "/livez" ? 200 : 503, { "content-type": "application/json" });
      response.end(JSON.stringify({ status: "ok", cluster: "global" }));
    });
    this.#server.on("connection", (socket: Socket) => {
      const { remoteAddress = "" } = socket;
      this.#sockets.add(socket.on("close", () => this.closed.push(remoteAddress)));
    });
  }

  static async inPlaceOf(address: string, pair: KeyPair): Promise<Recorder> {
    const [recorder, [hostname, port]] = [new Recorder(pair), address.split(":")];
    await once(recorder.#server.listen(Number(port), hostname), "listening");
    return recorder;
  }

  forget(): void {
    this.requests.length = 0;
    this.closed.length = 0;
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
