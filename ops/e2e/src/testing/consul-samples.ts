/** A value for each field of Consul's registrations, other than its default. */

type Samples = Readonly<Record<string, unknown>>;

/** No answer of the catalog may contain this text. */
export const UNCARRIED = "uncarried";

const texts = (...names: readonly string[]): Samples => Object.fromEntries(names.map((name) => [name, UNCARRIED]));

export const SERVICE_SAMPLES: Samples = {
  ID: "db-1",
  Name: "db",
  Address: "127.0.0.21",
  Port: 5432,
  Tags: ["primary"],
  Meta: { env: "prod" },
  Weights: { Passing: 3, Warning: 1 },
  Check: { TTL: "1h", Status: "passing", ...texts("CheckID", "Name", "Notes", "Namespace", "Partition") },
  Checks: [{ TTL: "1h", Status: "passing" }],
  TaggedAddresses: { [UNCARRIED]: { Address: "127.0.0.22", Port: 1 } },
  Ports: [{ Name: UNCARRIED, Port: 2 }],
  EnableTagOverride: true,
  Locality: { Region: UNCARRIED },
  Proxy: { DestinationServiceName: UNCARRIED },
  Connect: { Native: true },
  AI: { Role: UNCARRIED },
  ...texts("SocketPath", "Kind", "Token", "Namespace", "Partition"),
};

/** Each group has a valid check, and the fields to try in it. The checks probe `target`, which is `HOST:PORT`. */
export function checkSamples(target: string): (readonly [base: Samples, fields: Samples])[] {
  const ofAnyKind = {
    CheckID: "own-id",
    Status: "passing",
    Interval: "1h",
    Timeout: "1s",
    TLSServerName: "localhost",
    TLSSkipVerify: true,
    SuccessBeforePassing: 2,
    FailuresBeforeWarning: 2,
    FailuresBeforeCritical: 2,
    OutputMaxSize: 10,
    DeregisterCriticalServiceAfter: "1h",
    Args: ["true"],
    ScriptArgs: ["true"],
    UDP: target,
    H2PING: target,
    H2PingUseTLS: true,
    ...texts("ID", "ServiceID", "Name", "Notes", "Token", "Namespace", "Partition"),
    ...texts("Script", "DockerContainerID", "Shell", "OSService", "AliasNode", "AliasService"),
  };
  const HTTP = `http://${target}/`;
  return [
    [{ HTTP }, { HTTP: `${HTTP}up`, Method: "HEAD", Header: { A: ["b"] }, Body: "b", DisableRedirects: true }],
    [{ GRPC: target }, { GRPC: `${target}/up`, GRPCUseTLS: true }],
    [{ TTL: "1h" }, { TTL: "2h" }],
    [{ TCP: true }, { TCP: target }],
    [{ TCP: target }, { TCPUseTLS: true, ...ofAnyKind }],
  ];
}
