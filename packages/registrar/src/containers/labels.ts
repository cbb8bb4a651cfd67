/**
 * Reads the labels that tell the registrar how to register a container. There are two families: Patina's own `patina.*`
 * labels, and the `SERVICE_*` settings of Registrator, which registers containers in Consul. Registrator's settings can
 * also be environment variables, and can apply to a single port, as in `SERVICE_80_NAME`.
 */
import { type Address, formatAddress } from "@patina/endpoints";
import { type Container, UNIT_LABEL } from "./container.ts";

export type Labels = Readonly<Record<string, string | undefined>>;

/** Docker sets this label on each container that it starts for a job. */
export const JOB_LABEL = "com.docker.job.id";
const PATINA_LABEL = /^patina\.(app|port|network|check|tags|weight|ignore|meta\..+)$/;
const CHECK_KEYS = "HTTPS?|HTTPS?_METHOD|TCP|GRPC|GRPC_USE_TLS|TLS_SKIP_VERIFY|INTERVAL|TIMEOUT|INITIAL_STATUS";
const REGISTRATOR_SETTING = new RegExp(`^SERVICE_(\\d+_)?(NAME|TAGS|IGNORE|CHECK_(${CHECK_KEYS}))$`);
/**
 * Matches the environment variables that are clearly meant for a registrar. Others, such as `SERVICE_URL`, may belong
 * to the application.
 */
const REGISTRAR_VARIABLE = /^SERVICE_(\d+_|CHECK_|ID$)/;

/**
 * Returns a container's labels together with its `SERVICE_*` variables. A label overrides a variable of the same name.
 */
export function labelsOf({ Config }: Container): Labels {
  const variables = (Config.Env ?? []).flatMap((text) => [...text.matchAll(/^(SERVICE_\w+)=(.*)$/g)]);
  return { ...Object.fromEntries(variables.map(([, name = "", value]) => [name, value])), ...Config.Labels };
}

/** Drops the labels and variables that no service is made from. Other variables may contain secrets. */
export function withOwnSettings(config: Container["Config"]): Container["Config"] {
  const isUsed = (name: string): boolean => /^(patina\.|SERVICE_|traefik\.|com\.docker\.compose\.)/.test(name);
  const labels = Object.entries(config.Labels ?? {}).filter(
    ([name]) => isUsed(name) || name === UNIT_LABEL || name === JOB_LABEL,
  );
  const variables = (config.Env ?? []).filter((text) => REGISTRATOR_SETTING.test(text.split("=")[0] ?? ""));
  const { Image = "", ExposedPorts = null, StopSignal = "", StopTimeout = null } = config;
  return { Image, ExposedPorts, StopSignal, StopTimeout, Labels: Object.fromEntries(labels), Env: variables };
}

/** The names of labels and variables that look like settings for a registrar, and have no effect. */
export function unknownLabels(container: Container): string[] {
  const isMeantForRegistrar = (name: string): boolean =>
    Object.hasOwn(container.Config.Labels ?? {}, name)
      ? /^(patina\.|SERVICE_)/.test(name)
      : REGISTRAR_VARIABLE.test(name);
  return Object.keys(labelsOf(container))
    .filter((name) => isMeantForRegistrar(name) && !PATINA_LABEL.test(name) && !REGISTRATOR_SETTING.test(name))
    .sort();
}

export function isOn(value: string | undefined): boolean {
  return !/^(false|no|off|0)?$/i.test(value ?? "");
}

/** Returns the ports for which `SERVICE_<port>_<key>` is set. `key` is a regular expression. */
export function portsWith(labels: Labels, key: string): number[] {
  const pattern = new RegExp(`^SERVICE_(\\d+)_${key}$`);
  // A name is no switch, so a service may be called `no`.
  const isSet = key === "NAME" ? (value = ""): boolean => !["", "false"].includes(value) : isOn;
  const ports = Object.entries(labels).flatMap(([name, value]) => (isSet(value) && pattern.exec(name)?.[1]) || []);
  return [...new Set(ports.map(Number))].sort((a, b) => a - b);
}

/** Returns a Registrator setting for one port, and falls back on the setting for the whole container. */
export function valueFor(labels: Labels, port: number | undefined, key: string): string | undefined {
  return labels[`SERVICE_${port}_${key}`] ?? labels[`SERVICE_${key}`];
}

export function withPrefix(labels: Labels, prefix: string): [string, string][] {
  return Object.entries(labels).flatMap(([name, value = ""]) => (name.startsWith(prefix) ? [[name, value]] : []));
}

/** `label` is the value of `patina.check`. Returns a check in Consul's format, or throws if the value is invalid. */
export function parseCheckLabel(label: string | undefined): object | undefined {
  if (label === undefined) return undefined;
  const [whole, path] = /^(?:tcp|http:(\/\S*))(?: +(?:every|timeout)=\S+)*$/.exec(label.trim()) ?? [];
  if (whole === undefined)
    throw new Error(`patina.check=${label}: write "tcp" or "http:/healthz every=10s timeout=2s"`);
  return {
    ...(path === undefined ? { tcp: true } : { http: path }),
    interval: / every=(\S+)/.exec(label)?.[1],
    timeout: / timeout=(\S+)/.exec(label)?.[1],
  };
}

/** The definitions of the checks in `SERVICE_CHECK_*`, for a container's port that is reached at `address`. */
export function registratorChecks(labels: Labels, port: number | undefined, address: Address): object[] {
  const value = (key: string): string | undefined => valueFor(labels, port, `CHECK_${key}`) || undefined;
  const target = formatAddress(address.host, address.port);
  const httpChecks = ["HTTP", "HTTPS"].flatMap((scheme) => {
    const path = value(scheme)?.replace(/^\/?/, "/");
    const method = value(`${scheme}_METHOD`);
    return path === undefined ? [] : [{ http: `${scheme.toLowerCase()}://${target}${path}`, method }];
  });
  return [
    ...httpChecks,
    ...(isOn(value("TCP")) ? [{ tcp: target }] : []),
    ...(isOn(value("GRPC")) ? [{ grpc: target, grpc_use_tls: isOn(value("GRPC_USE_TLS")) }] : []),
  ].map((kind) => ({
    ...kind,
    interval: value("INTERVAL"),
    timeout: value("TIMEOUT"),
    status: value("INITIAL_STATUS"),
    tls_skip_verify: isOn(value("TLS_SKIP_VERIFY")),
  }));
}
