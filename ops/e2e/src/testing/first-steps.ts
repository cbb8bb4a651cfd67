/** Follows the first steps on hosts that have no SSH, apt or systemd, so the test does their work. first-steps.proof.test.ts has all three. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { manualBlocks, Runbook, runCommand, type Service, until } from "@patina/testkit";
import { expect } from "vitest";
import { type AsPrinted, STORE } from "./as-printed.ts";
import { WITHIN_MS } from "./replicas.ts";

export const FIRST_HOSTS = { iad: 3, fra: 1 };
export const ONE_REGION = "first-steps#A fleet on your hosts";
export const ROUTERS = "first-steps#Adding routers";
export const SECOND_REGION = "first-steps#Adding a second region";

export function firstFile(language: "toml" | "haproxy"): string {
  return must(manualBlocks(ONE_REGION, language)[0], `a block of ${language}`);
}

class Section extends Runbook {
  readonly #site: AsPrinted;

  constructor(site: AsPrinted, name: string) {
    super(`../guide/${name}`, site.attempt);
    this.#site = site;
  }

  args(command: string): string[] {
    const words =
      this.take(`patina ${command}`)
        .replace(/ --ssh.*/, "")
        .match(/'[^']*'|\S+/g) ?? [];
    return words.slice(1).map((word) => word.replaceAll("'", ""));
  }

  async deliverAll(): Promise<void> {
    while (this.left[0]?.includes(" --ssh")) await this.#site.deliver(await this.#site.patina(...this.args("fleet")));
  }

  /** The service answers with its host's name. */
  startHello(name: string): Service {
    const [site, host] = [this.#site, this.#site.fleet.host(name)];
    this.take(`ssh root@${name}.internal apt-get install -y nginx`);
    this.take(`scp hello.toml root@${name}.internal:/etc/patina/services/`);
    writeFileSync(join(host.etc, "services/hello.toml"), firstFile("toml"));
    const unit = `. /etc/patina/${host.cluster}.register.env && exec "$@" register $REGISTER_FLAGS`;
    host.startService("registrar", site.on(host, "sh", "-c", unit, "sh", ...site.program));
    const server = `require("node:http").createServer((_, response) => response.end("${name}")).listen(80)`;
    return host.startService("web", [process.execPath, "-e", server]);
  }

  async untilServedBy(name: string, proxy: Service): Promise<void> {
    const [curl = "", ...args] = this.take("curl ").split(" ");
    const isServed = async (): Promise<boolean> => (await runCommand(curl, args, { no_proxy: "*" })).stdout === name;
    await until(() => `the proxy reaches ${name}: ${proxy.log()}`, isServed, WITHIN_MS);
  }
}

export async function followFirstSteps(site: AsPrinted, store = STORE): Promise<void> {
  const page = new Section(site, ONE_REGION);
  for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]) site.env[name] = process.env[name] ?? "unused";
  page.take("sudo apt-get install");
  await site.patina(...page.args("fleet init").map((word) => (word.startsWith("s3:") ? store : word)));
  await page.deliverAll();
  const near = page.startHello("iad-2");

  const front = site.fleet.host("iad-1");
  for (const start of ["ssh root@iad-1", "scp haproxy.cfg", "ssh root@iad-1"]) page.take(start);
  writeFileSync(join(front.etc, "haproxy.cfg"), withoutChangeOfUser(firstFile("haproxy")));
  const proxy = front.startService("proxy", site.on(front, "haproxy", "-f", "/etc/patina/haproxy.cfg"));
  await page.untilServedBy("iad-2", proxy);
  await site.eventually(page.args("status"), /iad +3 of 3/);
  await site.eventually(page.args("apps resolve"), /started +iad-2/);
  await site.patina(...page.args("checkpoint create"));
  expect(await site.patina(...page.args("region rollback"))).toMatch(/ 1 row in machines\b/);

  const [routers, second] = [new Section(site, ROUTERS), new Section(site, SECOND_REGION)];
  await routers.deliverAll();
  await site.patina(...second.args("region add"));
  await second.deliverAll();
  second.startHello("fra-1");
  await site.eventually(second.args("apps resolve"), /started +iad-2[^]*started +fra-1/);
  second.take("ssh root@iad-2.internal systemctl stop nginx");
  await near.kill();
  await second.untilServedBy("fra-1", proxy);
  await second.deliverAll();
  await site.eventually(second.args("status"), /global +4 of 4/);
  expect([page, routers, second].flatMap(({ left }) => left)).toEqual([]);
  expect(site.fleet.hosts().flatMap(({ failures }) => failures)).toEqual([]);
}

/** Only the real root user can make HAProxy drop its privileges, so only the proof on Debian hosts keeps these lines. */
export function withoutChangeOfUser(haproxyConfig: string): string {
  return haproxyConfig.replaceAll(/^ +(user|group|chroot) .*\n/gm, "");
}
