/** Which requests of a command carry a token, and when the command warns about it. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { idInToken, newTokenText } from "@patina/api";
import { PatinaClient, useIdentity } from "@patina/api/client";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { nameClusterOfDefaultToken, useCaller } from "./caller.ts";

const server = createServer(({ headers }, response) => response.end(headers.authorization));
const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
let local: string;

beforeAll(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  local = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});

afterEach(() => {
  stderr.mockClear();
  useIdentity(undefined);
  nameClusterOfDefaultToken(undefined);
});

afterAll(() => {
  stderr.mockRestore();
  server.close().closeAllConnections();
});

const sentTo = async (api: string, path = "/v1/fleet"): Promise<string> => new PatinaClient(api).text(path);

/** Lists three clusters, and returns those that are sent PATINA_TOKEN. */
async function recipientsOf(token: string, named?: string): Promise<string[]> {
  const agents = (cluster: string) => [{ name: `${cluster}-1`, api: `${local}/${cluster}` }];
  useCaller({ regions: { iad: agents("iad"), fra: agents("fra") }, global: agents("global") }, { PATINA_TOKEN: token });
  nameClusterOfDefaultToken(named);
  const recipients: string[] = [];
  for (const cluster of ["iad", "fra", "global"]) if (await sentTo(`${local}/${cluster}`)) recipients.push(cluster);
  return recipients;
}

test("only listed URLs get the token, and sending it unencrypted causes one warning", async () => {
  // This address also leads to the server, but does not count as loopback.
  const remote = local.replace("127.0.0.1", "0.0.0.0");
  const env = { PATINA_TOKEN_IAD: "secret" };
  useCaller({ regions: { iad: [{ name: "iad-1", api: local }] }, global: [] }, env);
  expect([await sentTo(local), await sentTo(local, "/livez"), await sentTo(remote)]).toEqual(["Bearer secret", "", ""]);
  expect(stderr).not.toHaveBeenCalled();

  useCaller({ regions: { iad: [{ name: "iad-2", api: remote }] }, global: [] }, env);
  expect([await sentTo(remote), await sentTo(remote)]).toEqual(["Bearer secret", "Bearer secret"]);
  expect(stderr.mock.calls).toEqual([[expect.stringContaining("unencrypted")]]);
});

test("a token goes only to the cluster that created it, whichever the command names", async () => {
  const { id, token } = newTokenText("iad", randomBytes);
  expect(idInToken(token)).toBe(id);
  expect([await recipientsOf(token), await recipientsOf(`${token} `, "iad")]).toEqual([["iad"], ["iad"]]);
  expect(stderr).not.toHaveBeenCalled();
  expect(await recipientsOf(token, "fra")).toEqual(["iad"]);
  expect(stderr.mock.calls).toEqual([[expect.stringContaining("not sent to fra")]]);
});

test("a token of 0.7.0 goes only to the named cluster", async () => {
  // The last byte decides the last character.
  for (let last = 0; last < 16; last++) {
    const token = `patina_${"0".repeat(16)}_${Buffer.alloc(32, last).toString("base64url")}`;
    expect(await recipientsOf(token, "fra")).toEqual(["fra"]);
  }
  expect(stderr).not.toHaveBeenCalled();
  expect(await recipientsOf("secret")).toEqual([]);
  expect(stderr.mock.calls).toEqual([[expect.stringContaining("does not name its cluster")]]);
});
