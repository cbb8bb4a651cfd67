/** Runs real proxies and monitors against a test fleet, with the configurations of the guide, which need `NO_CREDENTIALS`. */
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import type { Fleet } from "../fleet/fleet.ts";
import type { Host } from "../fleet/host.ts";
import { type Started, startProgram } from "../processes/commands.ts";
import { manualBlocks } from "./manual.ts";

export interface RunningTool extends Started {
  /** The machines of the app `hello` that it uses now, as sorted hosts. The machines must answer with their host. */
  readonly hosts: () => Promise<string>;
  /** Where a proxy takes requests for that app. */
  readonly entrance: Entrance;
}

export interface Entrance {
  readonly url: string;
  readonly headers: { readonly host: string };
}

export const PROXIES = ["haproxy", "caddy", "nginx", "traefik"] as const;
export const TOOLS = [...PROXIES, "prometheus"] as const;
type Tool = (typeof TOOLS)[number];

const TRAEFIK_FILE = "/etc/traefik/patina.yml";
/** Separates a proxy's own configuration from the second file of its section: Traefik's dynamic one, or that of Caddy's dnsmasq. */
const NEXT_FILE = "---\n";

/** Enough for a proxy that chooses among three machines by chance. */
const REQUESTS = 20;

/** The first block of a page or section in this language that has the text `containing`, with the addresses of this fleet. */
export function guideBlock(fleet: Fleet, page: string, language = "\\w+", containing = ""): string {
  const block = manualBlocks(page, language).find((it) => it.includes(containing));
  return inFleet(fleet, must(block, `a block in ${page}`));
}

/** `agents` are those that a proxy asks. */
function inFleet(fleet: Fleet, block: string, agents: readonly Host[] = fleet.hosts("iad")): string {
  const [router] = fleet.hosts("global");
  const [first, second = first] = agents;
  const places: Record<string, string | undefined> = {
    7101: router?.api,
    7107: fleet.hosts("iad")[0]?.api,
    7128: router?.consul,
    7131: first?.dns,
    7132: second?.dns,
    7134: consulOf(first),
    7135: consulOf(second),
  };
  // dnsmasq writes `#` before a port.
  return block.replaceAll(/127\.0\.0\.1([:#])(71\d\d)/g, (_, separator: string, port: string) =>
    must(places[port], port)
      .replace("https://", "")
      .replace(/:(?=\d+$)/, separator),
  );
}

/** By its IP address, because only the fleet's own programs can resolve the names of its hosts. */
function consulOf(agent: Host | undefined): string | undefined {
  return agent?.dns.replace(/\d+$/, new URL(agent.consul).port);
}

/** The guide's configuration for a proxy that asks the first two of these agents, or the only one. */
export function proxyConfig(fleet: Fleet, proxy: (typeof PROXIES)[number], agents?: readonly Host[]): string {
  const blocks = manualBlocks(`integrate/proxies#${proxy}`, `(?:${proxy}|yaml|dnsmasq)`);
  return inFleet(fleet, blocks.join(NEXT_FILE), agents);
}

/** The programs that a tool needs with the guide's configuration. */
export function programsOf(tool: Tool): string[] {
  return tool === "caddy" ? [tool, "dnsmasq"] : [tool];
}

/** `appPort` is the port of the app's machines. */
export async function startTool(
  fleet: Fleet,
  tool: Tool,
  appPort: number,
  config = tool === "prometheus"
    ? guideBlock(fleet, "operate/monitoring", "yaml", "http_sd")
    : proxyConfig(fleet, tool),
): Promise<RunningTool> {
  const listen = `127.0.0.1:${await freePorts(1)}`;
  const dir = mkdtempSync(join(fleet.dir, tool));
  const [file, secondFile] = [join(dir, "config.yml"), join(dir, "second.yml")];
  const [own = "", further] = config
    .replace(/127\.0\.0\.1:800\d\b/, listen)
    .replaceAll(/(?<=127\.0\.0\.1:|port=)(8010|8053)\b/g, String(await freePorts(1)))
    .replaceAll(":8080;", `:${appPort};`)
    .replace(TRAEFIK_FILE, secondFile)
    .split(NEXT_FILE);
  if (further !== undefined) writeFileSync(secondFile, further);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${dir};`)
    .join(" ");
  const framed: Partial<Record<Tool, string>> = {
    nginx: `daemon off; master_process off; pid ${dir}/pid; events {} http { access_log off; ${paths} ${own} }`,
    traefik: `${own}global: { checkNewVersion: false }\n`,
    caddy: `{\n admin off\n}\n${own}`,
  };
  writeFileSync(file, framed[tool] ?? own);
  const args = {
    haproxy: ["-f", file],
    caddy: ["run", "--adapter", "caddyfile", "--config", file],
    nginx: ["-e", "stderr", "-c", file],
    traefik: [`--configFile=${file}`],
    prometheus: [`--config.file=${file}`, `--web.listen-address=${listen}`, `--storage.tsdb.path=${dir}/data`],
  }[tool];
  const resolver = tool === "caddy" ? startProgram("dnsmasq", ["--no-daemon", `--conf-file=${secondFile}`]) : undefined;
  const started = startProgram(tool, args, { HOME: dir, XDG_DATA_HOME: dir, XDG_CONFIG_HOME: dir });
  const entrance = { url: `http://${listen}/`, headers: { host: tool === "traefik" ? "hello.localhost" : listen } };
  const look = async (): Promise<string[]> => (tool === "prometheus" ? targetsOf(listen) : answersOf(entrance));
  const hosts = async (): Promise<string> => [...new Set(await look().catch(() => ["failed"]))].sort().join();
  const stop: Started["stop"] = async (signal) => {
    await Promise.all([started.stop(signal), resolver?.stop()]);
  };
  return { ...started, stop, entrance, hosts };
}

async function targetsOf(listen: string): Promise<string[]> {
  const answer = (await (await fetch(`http://${listen}/api/v1/targets`)).json()) as {
    data: { activeTargets: { scrapeUrl: string; labels: { job: string } }[] };
  };
  return answer.data.activeTargets
    .filter(({ labels }) => labels.job === "apps")
    .map(({ scrapeUrl }) => new URL(scrapeUrl).hostname);
}

async function answersOf({ url, headers }: Entrance): Promise<string[]> {
  const answers: string[] = [];
  while (answers.length < REQUESTS) {
    const [response] = (await once(get(url, { headers, agent: false }), "response")) as [IncomingMessage];
    const body = await text(response);
    if (response.statusCode !== 200) return ["failed"];
    answers.push(body.trim());
  }
  return answers;
}
