/**
 * Validates and parses the values of `patina fleet init`'s flags: `--region`, `--dns`, `--register`, `--location` and
 * `--env`. Each function throws `bad-request`, so that a mistake is caught before the setting reaches any host.
 */
import { isIP } from "node:net";
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { AGENT_PORTS, CLUSTER_NAME, variablesSchema } from "@patina/provisioning";

const PORT_MAX = 65_535;
/** Matches `8600`, `127.0.0.1:8600` and `[::1]:8600`. */
const LISTEN_ADDRESS = /^(?:([\d.]+):|\[(.*:.*)\]:)?([1-9]\d*)$/;

export function checkRegionNames(regions: readonly string[]): void {
  const wrong = regions.find((region) => !CLUSTER_NAME.test(region) || region === GLOBAL_CLUSTER);
  if (wrong === undefined) return;
  throw new AppError("bad-request", `${wrong} cannot be a region's name: use lower-case letters, digits and dashes`);
}

export function checkDns(text: string): void {
  const [, ipv4, ipv6, port] = LISTEN_ADDRESS.exec(text) ?? [];
  const host = ipv4 ?? ipv6;
  const isHostValid = host === undefined || isIP(host) !== 0;
  const isPortValid = port !== undefined && Number(port) <= PORT_MAX;
  const hint = "Write --dns 8600 for all addresses of each worker, or --dns 127.0.0.1:8600.";
  if (!isPortValid || !isHostValid)
    throw new AppError("bad-request", `--dns ${text}: must be a port, or an IP address with a port`, { hint });
  if (AGENT_PORTS.includes(Number(port)))
    throw new AppError("bad-request", `--dns ${text}: the agents need that port themselves`, { hint });
}

export async function checkRegister(flags: string): Promise<void> {
  const words = (await import("./join.js")).parseRegisterFlags(flags);
  const hasRelativePath = /--services[ =](?!\/)/.test(words.join(" "));
  if (hasRelativePath) {
    throw new AppError("bad-request", "--register: --services needs an absolute path on the workers", {
      hint: "Write --register '--services /etc/patina/services'.",
    });
  }
}

/** Parses a value such as `iad=38.9,-77.5`. */
export function parseLocationFlag(text: string, regions: readonly string[]): [string, { lat: number; lon: number }] {
  const [, region = "", lat, lon] = /^(.+)=(-?[\d.]+),(-?[\d.]+)$/.exec(text) ?? [];
  const location = { lat: Number(lat), lon: Number(lon) };
  if (regions.includes(region) && Math.abs(location.lat) <= 90 && Math.abs(location.lon) <= 180)
    return [region, location];
  throw new AppError(
    "bad-request",
    `--location ${text}: must name a region from --region, with its latitude and longitude`,
    {
      hint: "Write --location iad=38.9,-77.5.",
    },
  );
}

/** Reads a variable named by `--env` from the environment. Errors never quote the value, which may be a secret. */
export function readEnvVariable(name: string): [string, string] {
  const hint = "Export the variable, and give only its name, as in --env AWS_ACCESS_KEY_ID.";
  if (!variablesSchema.keyType.safeParse(name).success)
    throw new AppError("bad-request", "--env takes the names of variables", { hint });
  const { data: value } = variablesSchema.valueType.safeParse(process.env[name]);
  if (value !== undefined) return [name, value];
  throw new AppError("bad-request", `--env ${name}: the variable is unset or empty, or has a control character`, {
    hint,
  });
}
