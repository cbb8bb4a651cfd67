/** One stream of xDS that a test controls. It uses gRPC's library and Envoy's own definitions, and nothing of Patina's encoder. */
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import type { ClientDuplexStream } from "@grpc/grpc-js";
import type { MessageTypeDefinition, ServiceDefinition } from "@grpc/proto-loader";
import { must } from "@patina/base";

const ASSIGNMENT = "envoy.config.endpoint.v3.ClusterLoadAssignment";

interface Response {
  readonly versionInfo: string;
  readonly nonce: string;
  readonly resources: readonly { readonly value: Buffer }[];
}

interface Assignment {
  readonly clusterName: string;
  readonly endpoints: readonly {
    readonly priority: number;
    readonly locality: { readonly region: string };
    readonly lbEndpoints: readonly {
      readonly healthStatus: string;
      readonly loadBalancingWeight: { readonly value: number } | null;
      readonly endpoint: { address: { socketAddress: { address: string; portValue: number } } };
    }[];
  }[];
}

export interface XdsOptions {
  readonly apps: readonly string[];
  readonly region?: string;
  readonly token?: string;
  /** Of the lists that it has from an earlier stream. */
  readonly version?: string;
}

/** Few tests need these, and they take a second to load. */
async function load() {
  const [grpc, { loadSync }] = await Promise.all([import("@grpc/grpc-js"), import("@grpc/proto-loader")]);
  const deps = join(dirname(createRequire(import.meta.url).resolve("@grpc/grpc-js-xds/package.json")), "deps");
  const includeDirs = ["envoy-api", "xds", "googleapis", "protoc-gen-validate"].map((dir) => join(deps, dir));
  const files = ["envoy/service/discovery/v3/ads.proto", "envoy/config/endpoint/v3/endpoint.proto"];
  const types = loadSync(files, { includeDirs, enums: String, defaults: true });
  const service = types["envoy.service.discovery.v3.AggregatedDiscoveryService"] as ServiceDefinition;
  const method = must(service["StreamAggregatedResources"], "the method");
  return { grpc, method, assignment: types[ASSIGNMENT] as MessageTypeDefinition<Assignment, Assignment> };
}

type Loaded = Awaited<ReturnType<typeof load>>;
let loading: Promise<Loaded> | undefined;

export class XdsClient {
  /** While set, it refuses each update with this reason. */
  refusal: string | undefined;
  /** gRPC's status and message, once the stream has ended. */
  ending: string | undefined;
  /** Every list that it was sent, still encoded, and when the last one came, by `performance.now`. */
  readonly received: Buffer[] = [];
  receivedMs = 0;
  readonly close: () => void;
  readonly #stream: ClientDuplexStream<object, object>;
  readonly #loaded: Loaded;
  #apps: readonly string[] = [];
  #version: string;

  private constructor(loaded: Loaded, address: string, { apps, region = "", token, version = "" }: XdsOptions) {
    const { grpc, method } = loaded;
    this.#loaded = loaded;
    this.#version = version;
    const options = { "grpc.use_local_subchannel_pool": 1, "grpc.enable_http_proxy": 0 };
    const client = new grpc.Client(address, grpc.credentials.createInsecure(), options);
    const metadata = new grpc.Metadata();
    if (token !== undefined) metadata.set("authorization", `Bearer ${token}`);
    this.#stream = client.makeBidiStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      metadata,
    );
    this.#stream.on("data", (response: Response) => this.#take(response));
    this.#stream.on("error", ({ message }) => (this.ending = message));
    this.close = () => {
      this.#stream.cancel();
      client.close();
    };
    this.follow(apps, { node: { id: "test", locality: { region } } });
  }

  static async open(address: string, options: XdsOptions): Promise<XdsClient> {
    return new XdsClient(await (loading ??= load()), address, options);
  }

  /** `fields` are added to the request. */
  follow(apps: readonly string[], fields: object = {}): void {
    this.#apps = apps;
    const typeUrl = `type.googleapis.com/${ASSIGNMENT}`;
    this.#stream.write({ typeUrl, resourceNames: apps, versionInfo: this.#version, ...fields });
  }

  /** Every list of an app, the last one last. Each region is a line: `0 iad 10.0.0.1:80 10.0.0.2:80=UNHEALTHY`. */
  lists(app: string): string[][] {
    const all = this.received.map((bytes) => this.#loaded.assignment.deserialize(bytes));
    return all
      .filter(({ clusterName }) => clusterName === app)
      .map(({ endpoints }) =>
        endpoints.map(({ priority, locality, lbEndpoints }) => {
          const targets = lbEndpoints.map(({ healthStatus, endpoint }) => {
            const { address, portValue } = endpoint.address.socketAddress;
            return `${address}:${portValue}${healthStatus === "HEALTHY" ? "" : `=${healthStatus}`}`;
          });
          return [priority, locality.region, ...targets].join(" ");
        }),
      );
  }

  /** Of an app's last list, with the weights that Envoy reads. */
  healthyTargets(app: string): { ip: string; priority: number; weight: number }[] {
    const all = this.received.map((bytes) => this.#loaded.assignment.deserialize(bytes));
    return (all.findLast(({ clusterName }) => clusterName === app)?.endpoints ?? []).flatMap(
      ({ priority, lbEndpoints }) =>
        lbEndpoints
          .filter(({ healthStatus }) => healthStatus === "HEALTHY")
          .map(({ endpoint, loadBalancingWeight }) => {
            return { ip: endpoint.address.socketAddress.address, priority, weight: loadBalancingWeight?.value ?? 1 };
          }),
    );
  }

  #take({ versionInfo, nonce, resources }: Response): void {
    this.receivedMs = performance.now();
    this.received.push(...resources.map(({ value }) => value));
    if (this.refusal === undefined) this.#version = versionInfo;
    const refusing = this.refusal === undefined ? {} : { errorDetail: { message: this.refusal } };
    this.follow(this.#apps, { responseNonce: nonce, ...refusing });
  }
}
