/** The three Debian hosts of the manual's installation, with a real Nomad under systemd, and no Consul. Nomad asks for no updates. */
import { must } from "@patina/base";
import { manualBlocks, type SystemdHost } from "@patina/testkit";
import { CLOUD_FINGERPRINTS, NO_UPDATES } from "./consul-site.ts";
import { DebianSite, presentPackage, withOwnBucket } from "./debian-site.ts";

export const NOMAD_HOSTS = ["iad-1", "iad-2", "iad-3"];
const SOFTWARE = { packages: ["bind9-dnsutils", "busybox"], installable: ["systemd-resolved"] };
const KEYS = { AWS_ACCESS_KEY_ID: "nomad-site", AWS_SECRET_ACCESS_KEY: "secret-of-nomad-site" };
/** As in Nomad's own packages, the tasks outlive a restart of the agent. */
const UNIT = `[Unit]
Wants=network-online.target
After=network-online.target

[Service]
Environment=CHECKPOINT_DISABLE=${NO_UPDATES.CHECKPOINT_DISABLE}
ExecStart=/usr/local/bin/nomad agent -config /etc/nomad.d
KillMode=process
KillSignal=SIGINT
Restart=on-failure

[Install]
WantedBy=multi-user.target
`;

/**
 * Each host is a server and a client. The configuration does not mention Consul. A host is a container, in which Nomad cannot
 * manage cgroups.
 */
function configOf({ ip }: SystemdHost, servers: readonly SystemdHost[]): string {
  return `
    data_dir = "/opt/nomad/data"
    disable_update_check = true
    advertise { http = "${ip}", rpc = "${ip}", serf = "${ip}" }
    server {
      enabled = true
      bootstrap_expect = ${servers.length}
      server_join { retry_join = ${JSON.stringify(servers.map((it) => it.ip))}, retry_interval = "1s" }
    }
    client {
      enabled = true
      network_interface = "host0"
      cpu_total_compute = 4000
      options { "fingerprint.denylist" = "${CLOUD_FINGERPRINTS}", "driver.allowlist" = "raw_exec" }
    }
    plugin "raw_exec" { config { enabled = true, no_cgroups = true } }`;
}

async function startNomad(site: DebianSite): Promise<void> {
  const [nomad, hosts] = [site.shareProgram("nomad"), NOMAD_HOSTS.map((name) => site.host(name))];
  for (const host of hosts) {
    await host.run("mkdir /etc/nomad.d && cat >/etc/nomad.d/nomad.hcl", { input: configOf(host, hosts) });
    await host.run("cat >/etc/systemd/system/nomad.service", { input: UNIT });
    await host.run(`ln -s ${nomad} /usr/local/bin/nomad && systemctl enable --now nomad`);
  }
  await site.eventually("ssh root@iad-1.internal nomad node status", /(ready[^]*){3}/);
}

/** Starts Nomad on bare hosts, and then follows the manual to install Patina and a resolver. */
export async function startNomadSite(): Promise<DebianSite> {
  const deb = await presentPackage();
  const site = await DebianSite.startOn(SOFTWARE, ...NOMAD_HOSTS);
  await startNomad(site);
  await site.startBucket(KEYS);
  await site.run(`cp ${site.hosts.share(deb)} .`);
  for (const line of site.open("../guide/operate/install#A region on three hosts").left)
    await (line === "patina status" ? site.eventually(line, /iad +3 of 3/) : site.run(withOwnBucket(line)));
  const blocks = manualBlocks("use/lookups#Setting up DNS on a host", "sh");
  const forward = blocks.find((block) => block.includes("restart systemd-resolved"));
  for (const name of NOMAD_HOSTS)
    await site.host(name).run(`apt-get install --yes systemd-resolved\n${must(forward, "the resolver's commands")}`);
  return site;
}
