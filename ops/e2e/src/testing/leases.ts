/** Stands between a registrar and its agent's socket, passes everything on, and notes all requests, and the bodies of those about leases. */
import { once } from "node:events";
import { createServer, request as send } from "node:http";
import { buffer } from "node:stream/consumers";

export interface SentLease {
  /** The method and the path. */
  readonly request: string;
  readonly failing?: Readonly<Record<string, string>>;
  readonly problems?: readonly string[];
}

export async function listenToLeases(
  socketPath: string,
  ownPath: string,
): Promise<{ url: string; sent: readonly SentLease[]; requests: readonly string[]; stop: () => void }> {
  const requests: string[] = [];
  const sent: SentLease[] = [];
  const server = createServer((request, response) => {
    const { method, url: path = "", headers } = request;
    const cut = (): void => void response.destroy();
    buffer(request).then((body) => {
      requests.push(`${method} ${path}`);
      if (path.startsWith("/v1/registrars/"))
        sent.push({ request: `${method} ${path}`, ...(JSON.parse(body.toString() || "{}") as object) });
      send({ socketPath, method, path, headers, agent: false }, (answer) => {
        answer.on("error", cut).pipe(response.writeHead(answer.statusCode ?? 500, answer.headers));
      })
        .on("error", cut)
        .end(body);
    }, cut);
  });
  await once(server.listen(ownPath), "listening");
  return { url: `unix:${ownPath}`, sent, requests, stop: () => server.close().closeAllConnections() };
}
