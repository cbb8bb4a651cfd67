/** An agent from the outside: its process, and what its API tells about it. */
import { PatinaClient } from "@patina/api/client";
import { messageOf, type OriginId } from "@patina/base";
import { ExpectationFailed, until } from "../until.ts";
import { Service, type ServiceOptions } from "./service.ts";

const READY_WITHIN_MS = 60_000;

export interface AgentOptions extends ServiceOptions {
  /** The URL of its API. */
  readonly api: string;
  /** The URL that `client` calls. Default: `api`. */
  readonly clientUrl?: string;
}

/** The answer of `/readyz`. */
export interface Readiness {
  readonly ready: boolean;
  readonly reasons: readonly string[];
  readonly warnings?: readonly string[];
  /** True if no other member has confirmed that the agent's database is the latest. */
  readonly unconfirmed?: boolean;
  readonly findings?: readonly { readonly name: string; readonly text: string }[];
  /** How far the agent has got in a restore of its cluster. */
  readonly restore?: string;
}

/** The versions that an agent holds, and the digest of its data. */
export interface Digest {
  readonly node: string;
  readonly digest: string;
  readonly holdings: Readonly<Record<OriginId, number>>;
  readonly gaps: number;
  readonly quarantined: number;
}

export interface KnownMember {
  readonly nodeId: string;
  readonly state: "alive" | "suspect" | "dead" | "left";
  readonly meta: { readonly api: string };
}

export class Agent extends Service {
  readonly api: string;
  readonly client: PatinaClient;

  constructor(options: AgentOptions) {
    super(options);
    this.api = options.api;
    this.client = new PatinaClient(options.clientUrl ?? options.api);
  }

  /** Starts the agent unless it runs, and waits until it is ready. */
  async start(): Promise<void> {
    this.launch();
    await this.ready();
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** Throws if the agent fails meanwhile, so that a restart hides no fault. `failuresMax` allows failures that a test expects. */
  async ready(failuresMax = 0): Promise<void> {
    const allowed = this.failures.length + failuresMax;
    let last: Readiness | undefined;
    const isReady = async (): Promise<boolean> => {
      if (!this.isWanted || this.failures.length > allowed) {
        throw new ExpectationFailed(`${this.name} has ended: ${this.lastWords()}`);
      }
      last = await this.readiness();
      return last.ready;
    };
    await until(() => `${this.name} is ready: ${last?.reasons.join("; ")}`, isReady, READY_WITHIN_MS);
  }

  /** An agent that does not answer is not ready. */
  async readiness(): Promise<Readiness> {
    return this.client.request<Readiness>("/readyz", { accept: [503] }).catch((thrown: unknown) => {
      return { ready: false, reasons: [messageOf(thrown)] };
    });
  }

  async digest(): Promise<Digest> {
    return this.client.request<Digest>("/v1/digest");
  }

  /** The other members, as this agent sees them. */
  async members(): Promise<readonly KnownMember[]> {
    return (await this.client.request<{ members: KnownMember[] }>("/v1/members")).members;
  }

  /** The sum of a metric over all its series whose labels contain this text. */
  async metric(name: string, labels = ""): Promise<number> {
    const lines = (await this.client.text("/metrics")).split("\n");
    const series = lines.filter((line) => line.split(/[{ ]/, 1)[0] === name && line.includes(labels));
    return series.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }
}
