/** A store as a company's network has it: with a certificate of the company's authority, and under a name that only the proxy knows. */
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect, type Server } from "node:net";
import type { Duplex } from "node:stream";
import { createServer as createSecureServer } from "node:tls";
import { Issuer } from "@patina/security/testing";

const STORE_NAME = "s3.company.invalid";

export interface CompanyNetwork {
  /** The store's URL through the proxy. */
  readonly endpoint: string;
  /** Its URL on loopback. */
  readonly localEndpoint: string;
  /** The proxy's URL, with the password that it wants. */
  readonly proxy: string;
  /** The same proxy behind TLS, with a certificate that is valid for `localhost` and 127.0.0.1, but not for the store. */
  readonly secureProxy: string;
  /** The certificate of the authority, as PEM. */
  readonly authority: string;
  /** The IP addresses that have called the proxy. */
  readonly callers: ReadonlySet<string>;
  readonly stop: () => void;
}

/**
 * `store` is the URL of a plain HTTP server, and `proxyIp` the address at which the proxy listens. Until it stops, this process and its
 * children lack the proxy variables of whoever runs the tests.
 */
export async function startCompanyNetwork(store: string, proxyIp = "127.0.0.1"): Promise<CompanyNetwork> {
  const issuer = new Issuer(Date.now());
  const authority = await issuer.authority("company");
  const { certificate: cert, key } = await issuer.pair(authority, {
    node: "0".repeat(32),
    hosts: [STORE_NAME, "127.0.0.1"],
  });
  const [sockets, callers] = [new Set<Duplex>(), new Set<string>()];
  const relay = (from: Duplex, host: string, port: number): void => {
    const to = connect(port, host);
    for (const socket of [from, to]) sockets.add(socket.on("error", () => [from, to].forEach((it) => it.destroy())));
    from.pipe(to).pipe(from);
  };
  const { hostname, port } = new URL(store);
  const front = createSecureServer({ cert, key }, (socket) => relay(socket, hostname, Number(port)));
  const frontPort = await listen(front, "127.0.0.1");
  const proxy = createServer().on("connect", ({ url, headers, socket: { remoteAddress = "" } }, socket: Duplex) => {
    callers.add(remoteAddress);
    const isKnown = headers["proxy-authorization"] === `Basic ${btoa("patina:se@cret")}`;
    const status = isKnown ? (url === `${STORE_NAME}:443` ? 200 : 502) : 407;
    // A client must ignore these headers in a successful answer, even though they contradict each other.
    const framing = status === 200 ? "content-length: 0\r\ntransfer-encoding: chunked\r\n" : "";
    socket.on("error", () => undefined).write(`HTTP/1.1 ${status} Proxy\r\n${framing}\r\n`);
    if (status === 200) relay(socket, "127.0.0.1", frontPort);
    else socket.end();
  });
  const proxyPort = await listen(proxy, proxyIp);
  const ofProxy = await issuer.pair(authority, { node: "1".repeat(32), hosts: ["localhost", "127.0.0.1"] });
  const secureProxy = createSecureServer({ cert: ofProxy.certificate, key: ofProxy.key }, (socket) =>
    relay(socket, proxyIp, proxyPort),
  );
  const securePort = await listen(secureProxy, "127.0.0.1");
  const inherited = Object.entries(process.env).filter(([name]) => /^(https|no)_proxy$/i.test(name));
  for (const [name] of inherited) delete process.env[name];
  return {
    endpoint: `https://${STORE_NAME}`,
    localEndpoint: `https://127.0.0.1:${frontPort}`,
    proxy: `http://patina:se%40cret@${proxyIp}:${proxyPort}`,
    secureProxy: `https://patina:se%40cret@127.0.0.1:${securePort}`,
    authority: authority.certificate,
    callers,
    stop: () => {
      Object.assign(process.env, Object.fromEntries(inherited));
      for (const server of [front, proxy, secureProxy]) server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

async function listen(server: Server, ip: string): Promise<number> {
  await once(server.listen(0, ip), "listening");
  return (server.address() as AddressInfo).port;
}
