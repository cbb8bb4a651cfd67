/** A running agent checks the HTTPS servers that it calls, both for requests and for WebSockets. */
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { PatinaClient, socketOptions } from "@patina/api";
import type { Authority, KeyPair } from "@patina/security";
import { Issuer, outsideCertificate } from "@patina/security/testing";
import { newNodeId } from "@patina/system";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { eventually, WholeAgent } from "../testing/whole-agent.ts";

const hosts = ["127.0.0.1"];
const issuer = new Issuer(Date.now());
const routers = await issuer.authority("global");
const fra = await issuer.authority("fra");
const syd = await issuer.authority("syd");
const signers = await issuer.signersAuthority("fra");
const agent = await WholeAgent.start("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);", {
  isEnforced: true,
  sections: (address, dir) => {
    const authorities = join(dir, "cas");
    mkdirSync(authorities);
    for (const { cluster, certificate } of [routers, fra, syd, signers])
      writeFileSync(join(authorities, `${cluster}.crt`), certificate, { flag: "a" });
    return { api: { address, access: "enforce", authorities } };
  },
});
afterAll(async () => agent.stop());

async function routerFrom(ca: Authority, node = newNodeId()): Promise<KeyPair> {
  return issuer.pair({ ...ca, cluster: "global" }, { node, role: "global", hosts });
}

/** Starts a server that records its requests, and returns the ways to call it as a member of `cluster`. */
async function serve({ certificate: cert, key }: KeyPair, cluster = "global") {
  const seen: unknown[] = [];
  const server = createServer({ cert, key }, ({ url }, response) => {
    seen.push(url);
    if (url !== "/slow") response.end("ok");
  });
  new WebSocketServer({ server }).on("connection", () => seen.push("link"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const link = async (): Promise<WebSocket> => {
    const socket = new WebSocket(url.replace("https", "wss"), await socketOptions(url, cluster));
    await once(socket, "open");
    onTestFinished(() => socket.terminate());
    return socket;
  };
  return { seen, url, link, client: new PatinaClient(url, { cluster }) };
}

test("a revocation closes a router's idle connections, requests and links, and spares other routers", async () => {
  const node = newNodeId();
  const [lost, other] = [await serve(await routerFrom(routers, node)), await serve(await routerFrom(routers))];
  const [lostLink, otherLink] = [await lost.link(), await other.link()];
  const running = lost.client.text("/slow").catch(String);
  await eventually(() => expect(lost.seen).toContain("/slow"));
  await lost.client.text("/before");

  await agent.daemon.access.learnRevoked("global", [node], "alice");
  await expect(lost.client.text("/after")).rejects.toThrow("its host was revoked");
  await expect(lost.link()).rejects.toThrow("its host was revoked");
  expect(await running).toContain("its host was revoked");
  await eventually(() => expect(lostLink.readyState).toBe(WebSocket.CLOSED));
  expect(lost.seen).toEqual(["link", "/slow", "/before"]);
  expect([await other.client.text("/"), otherLink.readyState]).toEqual(["ok", WebSocket.OPEN]);
});

test.each([
  ["a worker in place of a router", await issuer.pair(fra, { node: newNodeId(), hosts }), "global", "is from fra"],
  ["a worker of the wrong region", await issuer.pair(fra, { node: newNodeId(), hosts }), "syd", "is from fra"],
  ["a router that a signer has certified", await routerFrom(signers), "global", "is from fra"],
  ["a router of another fleet", await routerFrom(await issuer.authority("global")), "global", "unable to verify"],
  ["a router at another address", await issuer.pair(routers, { node: newNodeId() }), "global", "altnames"],
])("nothing is sent to %s", async (_what, pair, cluster, reason) => {
  const { client, link, seen } = await serve(pair, cluster);
  await expect(client.text("/")).rejects.toThrow(reason);
  await expect(link()).rejects.toThrow(reason);
  expect(seen).toEqual([]);
});

test("a call that names no cluster goes only to the agent's own cluster", async () => {
  const { url } = await serve(await routerFrom(routers));
  await expect(new PatinaClient(url).text("/")).rejects.toThrow("no credential for iad");
});

test("a signer cannot certify a load balancer", async () => {
  const { client } = await serve(await outsideCertificate("balancer", "server", signers), "fra");
  await expect(client.text("/")).rejects.toThrow("only for workers");
});

test("a load balancer may have an outside CA, and removing a CA closes only its links", async () => {
  const root = await outsideCertificate("root", "ca");
  const intermediate = await outsideCertificate("intermediate", "ca", root);
  const { certificate, key } = await outsideCertificate("balancer", "server", intermediate);
  const balancer = await serve({ certificate: certificate + intermediate.certificate, key });
  const routerLink = await (await serve(await routerFrom(routers))).link();
  const file = join(agent.dir, "cas/company.crt");
  writeFileSync(file, root.certificate);
  await eventually(async () => expect(await balancer.client.text("/")).toBe("ok"));
  const balancerLink = await balancer.link();
  rmSync(file);
  await once(balancerLink, "close");
  expect(routerLink.readyState).toBe(WebSocket.OPEN);
});
