/** Real C libraries resolve names below `consul`: with the search lists that need NXDOMAIN, and with Consul as their second name server. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { type Fleet, type Host, needsRealNetwork, outputOf, runCommand } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const [PATINA, CONSUL, FORWARDER] = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];
const [APP_IP, NODE_IP, INTRANET_IP] = ["192.0.2.1", "192.0.2.2", "192.0.2.3"];
const SEARCH = `nameserver ${FORWARDER}\nsearch node.consul service.consul consul corp.test`;
const SECOND_SERVER = `nameserver ${PATINA}\nnameserver ${CONSUL}`;
const COMPILERS = { glibc: "gcc", musl: "musl-gcc" } as const;
const LOOKUP = `#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
int main(int count, char **words) {
  struct addrinfo hints = {.ai_family = AF_INET}, *found;
  int error = getaddrinfo(words[1], NULL, &hints, &found);
  if (error) puts(error == EAI_AGAIN ? "failed" : "absent");
  else puts(inet_ntoa(((struct sockaddr_in *)found->ai_addr)->sin_addr));
}`;

let fleet: Fleet;
let host: Host;

function startDnsmasq(address: string, ...rules: readonly string[]): void {
  const alone = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces"];
  host.startService(`dnsmasq-${address}`, ["dnsmasq", ...alone, `--listen-address=${address}`, ...rules]);
}

async function expectLookups(
  library: keyof typeof COMPILERS,
  resolvConf: string,
  answers: Record<string, string>,
): Promise<void> {
  const program = join(fleet.dir, library);
  await outputOf(runCommand(COMPILERS[library], ["-o", program, join(fleet.dir, "lookup.c")]));
  writeFileSync(join(host.dir, "resolv.conf"), `${resolvConf}\noptions timeout:1\n`);
  for (const [name, answer] of Object.entries(answers))
    await expect.poll(async () => outputOf(host.run([program, name])), { message: name }).toBe(`${answer}\n`);
}

describe.each([undefined, "servfail"])(
  "with dns.other_consul_names = %s",
  needsRealNetwork("dnsmasq", "gcc"),
  (setting) => {
    beforeAll(async () => {
      const settings = { "dns.address": `${PATINA}:53`, "dns.other_consul_names": setting, "global.standalone": true };
      fleet = await startQuietFleet({ iad: 1 }, settings, { network: "real" });
      host = fleet.host("iad-1");
      writeFileSync(join(fleet.dir, "lookup.c"), LOOKUP);
      await host.client.transact([
        `INSERT INTO machines (id, app, state, address) VALUES ('db-1', 'db', 'started', '${APP_IP}:1')`,
      ]);
      startDnsmasq(CONSUL, "--local=/consul/", `--host-record=db1.node.consul,${NODE_IP}`);
      startDnsmasq(FORWARDER, `--server=/consul/${PATINA}`, `--host-record=intranet.corp.test,${INTRANET_IP}`);
    });
    afterAll(async () => fleet.stop());

    test("glibc continues its search list", async () => {
      await expectLookups("glibc", SEARCH, { db: APP_IP, intranet: INTRANET_IP });
    });

    test("glibc asks its second server for a node only after SERVFAIL", async () => {
      await expectLookups("glibc", SECOND_SERVER, {
        "db.service.consul": APP_IP,
        "db1.node.consul": setting ? NODE_IP : "absent",
      });
    });

    test("musl continues its search list only after NXDOMAIN", needs("musl-gcc"), async () => {
      await expectLookups("musl", SEARCH, setting ? { db: "failed" } : { db: APP_IP, intranet: INTRANET_IP });
      // musl asks all servers at once, so after NXDOMAIN the result depends on which one is faster.
      if (setting) await expectLookups("musl", SECOND_SERVER, { "db1.node.consul": NODE_IP });
    });
  },
);
