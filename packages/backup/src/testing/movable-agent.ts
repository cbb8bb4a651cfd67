/** The part of an agent that a store move addresses: its real `AgentStore`, behind the three routes that the command calls. */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { asAppError, must } from "@patina/base";
import { API } from "@patina/contract";
import { createLogger } from "@patina/telemetry";
import { checkpointConfigSchema } from "../config.ts";
import { AgentStore } from "../store/agent-store.ts";
import type { StoreLocation } from "../store/store-setting.ts";
import { CLUSTER } from "./lone-region.ts";

type Step = Parameters<AgentStore["stepMove"]>[0];
/** Decides when a step is performed. If it throws, the command's request fails. */
type AroundStep = (step: Step["step"], perform: () => Promise<object>) => Promise<object>;

const log = createLogger("silent", "test");

export class MovableAgent {
  readonly #server = createServer((request, response) => {
    const respond = (status: number, body: object): void =>
      void response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
    this.#answer(request).then(
      (body) => respond(200, body),
      (thrown: unknown) => respond(409, { error: { code: asAppError(thrown).code, message: String(thrown) } }),
    );
  });
  #running: { readonly store: AgentStore; readonly aroundStep: AroundStep } | undefined;

  /** Returns the URL of the API. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Replaces any earlier agent with one that has already used this store. */
  async start(nodeDir: string, { store: url, keyFile }: StoreLocation, aroundStep: AroundStep): Promise<AgentStore> {
    const checkpoint = checkpointConfigSchema.parse({ store: url, key_file: keyFile });
    const store = await AgentStore.open({ node_dir: nodeDir, cluster: { name: CLUSTER }, checkpoint }, log);
    await store.watch.check();
    this.#running = { store, aroundStep };
    return store;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #answer(request: IncomingMessage): Promise<object> {
    const { store, aroundStep } = must(this.#running, "a started agent");
    const route = `${request.method} ${request.url}`;
    switch (route) {
      case API.listMembers.at:
        return { self: { nodeId: "agent" }, members: [] };
      case API.getFleet.at:
        return { checkpoints: store.location.store, checkpoint_keys: [], can_move_alone: true, down: [] };
      case API.stepStoreMove.at: {
        const step = (await json(request)) as Step;
        return aroundStep(step.step, async () => store.stepMove(step));
      }
      default:
        throw new Error(`a move does not call ${route}`);
    }
  }
}
