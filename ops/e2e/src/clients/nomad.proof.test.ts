/**
 * Follows "Nomad without Consul" as printed, on bare hosts with the built Debian package and a real Nomad. The job then meets a failing
 * check, a deploy, restarts of the registrars and a reboot.
 */
import { must } from "@patina/base";
import { needs, needsAll } from "@patina/base/testing";
import { manualBlocks, needsSystemdHosts, type Runbook, type SystemdHost } from "@patina/testkit";
import { expect, test, vi } from "vitest";
import { type DebianSite, SETTLES_WITHIN_MS } from "../testing/debian-site.ts";
import { NOMAD_HOSTS, startNomadSite } from "../testing/nomad-site.ts";

const NEEDS = needsAll(needs("nomad", "minio", "dpkg-shlibdeps"), needsSystemdHosts());
const PAGE = "integrate/nomad";
const SOON = { timeout: SETTLES_WITHIN_MS, interval: 500 };
/** Given the name, curl would hide a dead address by trying the next one. */
const ANY_INSTANCE = "http://$(dig @iad-3.internal -p 8600 +short web.service.consul | shuf -n 1):8000/";

let site: DebianSite;
let page: Runbook;
let first: SystemdHost;

function printedFile(section: string): string {
  return must(manualBlocks(`${PAGE}#${section}`, "hcl")[0], `the file in ${section}`);
}

/** Repeats the page's next command, which only reads, until it prints what the page shows. */
async function read(expected: string): Promise<void> {
  const command = page.take(expected);
  await vi.waitFor(async () => page.checkOutput({ stdout: await first.run(command), stderr: "" }), SOON);
}

/** Waits until every host's resolver, and the page's template, list exactly these hosts. */
async function untilListed(...names: string[]): Promise<void> {
  const wanted = names.map((name) => site.host(name).ip);
  const addressesIn = async (host: SystemdHost, command: string): Promise<string[] | undefined> =>
    (await host.run(command)).match(/\d+(\.\d+){3}/g)?.toSorted();
  for (const name of NOMAD_HOSTS)
    await expect.poll(async () => addressesIn(site.host(name), "dig +short web.service.consul"), SOON).toEqual(wanted);
  const rendered = "nomad alloc fs -job reader reader/local/upstreams.conf";
  await expect.poll(async () => addressesIn(first, rendered), SOON).toEqual(wanted);
}

/** Runs a job with one idle task, which has the given blocks. It stays on the host that is not rebooted. */
async function runIdleJob(name: string, blocks: string): Promise<void> {
  const job = `job "${name}" {
    constraint {
      attribute = "\${node.unique.name}"
      value = "${first.name}"
    }
    task "${name}" {
      driver = "raw_exec"
      config {
        command = "sleep"
        args = ["infinity"]
      }
      restart {
        attempts = 100
        delay = "1s"
      }
      ${blocks}
    }
  }`;
  await first.run("nomad job run -detach -", { input: job });
}

async function setUpAndDeploy(): Promise<void> {
  await site.run(page.take("patina fleet init"));
  await site.run(page.take("patina fleet renew"));
  await site.eventually("patina apps list", /nomad +iad +healthy\nnomad-client +iad +healthy/);
  await first.run("cat >web.nomad.hcl", { input: printedFile("Running a job") });
  // The command exits with status 2 if a client has not found the registrar yet.
  for (const name of NOMAD_HOSTS)
    await site.eventually(`ssh root@${name}.internal nomad node status -self -verbose`, /consul\.version/);
  await first.run(page.take("nomad job run"));
  await read("dig");
  await read("curl");
  await runIdleJob("reader", printedFile("Templates"));
  await untilListed(...NOMAD_HOSTS);
}

async function failAndRecover(): Promise<void> {
  const remove = page.take("rm ");
  const file = (await first.run(remove.replace("rm", "ls"))).trim();
  await first.run(`cp ${file} kept.html && ${remove}`);
  await untilListed("iad-2", "iad-3");
  await read("dig");
  await read("patina apps explain");
  expect(await first.run("nomad job allocs web")).toMatch(/( run +running [^]*){3}/);
  const answers = await first.run("for _ in {1..20}; do curl -fsS http://web.service.consul:8000/; done");
  expect(answers).toMatch(/^(v1 on iad-[23]\n){20}$/);
  await first.run(`cp kept.html ${file}`);
  await untilListed(...NOMAD_HOSTS);
}

async function deploy(version: string): Promise<void> {
  await first.run(`sed -i 's/"v[0-9]* on/"${version} on/' web.nomad.hcl && nomad job run web.nomad.hcl`);
  await untilListed(...NOMAD_HOSTS);
  for (const name of NOMAD_HOSTS)
    expect(await site.run(`curl -fsS http://${name}.internal:8000/`)).toBe(`${version} on ${name}\n`);
  expect((await first.run("patina apps resolve web")).match(/_nomad-task-/g)).toHaveLength(NOMAD_HOSTS.length);
}

/** Nomad is frozen meanwhile, so that it cannot hide lost registrations by sending them again. */
async function restartRegistrars(): Promise<void> {
  for (const name of NOMAD_HOSTS) {
    const host = site.host(name);
    const signal = "systemctl kill --kill-whom main nomad --signal";
    await host.run(`${signal} STOP && systemctl restart patina-register@iad`);
    const health = "curl -fsS http://127.0.0.1:8500/v1/agent/health/service/name/web?format=text";
    await expect.poll(async () => host.run(health), SOON).toBe("passing");
    await host.run(`${signal} CONT`);
    await untilListed(...NOMAD_HOSTS);
  }
}

async function expectOtherFeatures(): Promise<void> {
  // `ls` fails with status 2. Status 1 would be only a warning.
  const script = `check {\n type = "script"\n command = "ls"\n args = ["/root/well"]\n interval = "1s"\n timeout = "5s"\n }`;
  await runIdleJob("native", `service {\n name = "native"\n provider = "nomad"\n }`);
  await runIdleJob("scripted", `service {\n name = "scripted"\n ${script}\n }`);
  await site.eventually("patina apps resolve scripted || true", /stopped +iad-1/);
  await first.run("touch well");
  await site.eventually("patina apps resolve scripted", /started +iad-1/);
  expect(await first.run("nomad service list")).toContain("native");
  expect(await site.run("patina apps list")).not.toContain("native");

  await runIdleJob("keyed", `template {\n data = "{{ key \\"colour\\" }}"\n destination = "local/colour"\n }`);
  const status = "nomad alloc status $(nomad job allocs -t '{{ range . }}{{ .ID }}{{ end }}' keyed)";
  await expect.poll(async () => first.run(status), SOON).toMatch(/is "pending"[^]*Missing: kv.block\(colour\)/);
}

test("a Nomad job is reached by name, and only while its check passes", { ...NEEDS, timeout: 1_800_000 }, async () => {
  site = await startNomadSite();
  [page, first] = [site.open(`../guide/${PAGE}`), site.host("iad-1")];
  await setUpAndDeploy();
  await failAndRecover();
  expect(page.left).toEqual([]);

  await site.expectNoFailedRequest(ANY_INSTANCE, async () => {
    await restartRegistrars();
    await deploy("v2");
    // Nothing orders Nomad's unit after Patina's.
    await site.host("iad-2").reboot();
    await site.eventually("curl -fsS http://iad-2.internal:8000/");
    await untilListed(...NOMAD_HOSTS);
  });
  await site.eventually("patina status", /The fleet is healthy/);
  await expectOtherFeatures();
});
