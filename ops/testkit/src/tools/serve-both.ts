/** A machine for proxies and gRPC clients. */
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { createServer, type Socket } from "node:net";

/** Answers HTTP/1.1 and gRPC on one port, with the text of `answer`. The result closes the port and its connections. */
export async function serveBoth(host: string, port: number, answer: () => string): Promise<() => void> {
  const first = createHttpServer({ keepAliveTimeout: 0 }, (_request, response) => response.end(answer()));
  const second = createHttp2Server((request, response) => {
    const text = Buffer.from(answer());
    response.setHeader("content-type", "application/grpc");
    response.addTrailers({ "grpc-status": "0" });
    request.resume().once("end", () => response.end(Buffer.concat([Buffer.from([0, 0, 0, 0, text.length]), text])));
  });
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => socket.destroy()));
    socket.once("readable", () => {
      const start = socket.read() as Buffer | null;
      if (start === null) return;
      socket.unshift(start);
      (start.toString().startsWith("PRI") ? second : first).emit("connection", socket);
    });
  });
  await once(server.listen(port, host), "listening");
  return () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
}
