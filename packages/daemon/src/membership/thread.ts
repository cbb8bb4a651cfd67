/**
 * The main thread's handle on the membership thread (`membership.worker.ts`), which detects failed members with UDP
 * probes. `AgentDriver` uses it to start and stop the thread, to send it commands, and to receive changes of members'
 * states. It also writes a heartbeat to shared memory (the `BlackBox`), by which that thread's watchdog knows that the
 * main thread is not blocked.
 */
import { Worker } from "node:worker_threads";
import type { AgentEvent, MemberInput, RefusedInput } from "@patina/replication";
import { AppError, type NodeId } from "@patina/base";
import type { Keyring } from "@patina/security";
import { everySeconds, type Stop } from "@patina/system";
import type { BlackBox } from "./black-box.ts";
import { NoticeBoard } from "./notice-board.ts";
import type { FromMembership, MembershipStatus, MembershipThreadData, PostedStatus, ToMembership } from "./protocol.ts";

const NEXT_BEAT_IN_MS = 1000;

export type MembershipSetup = Omit<MembershipThreadData, "blackBox" | "noticeBoard">;

export interface MembershipListener {
  readonly onInput: (input: MemberInput | RefusedInput) => void;
  readonly onEvent: (event: AgentEvent) => void;
}

export class MembershipThread {
  readonly #worker: Worker;
  readonly #stopBeating: Stop;
  /** Shared memory for updates that are too frequent for messages. */
  readonly #noticeBoard = new NoticeBoard();
  #status: PostedStatus;

  private constructor(data: MembershipSetup, blackBox: BlackBox, listener: MembershipListener) {
    this.#status = {
      self: { ...data.self, incarnation: 0, state: "alive" },
      localHealth: 0,
      silentSeeds: [],
      unheard: [],
    };
    blackBox.beat(NEXT_BEAT_IN_MS);
    this.#stopBeating = everySeconds(1, () => blackBox.beat(NEXT_BEAT_IN_MS));
    const workerData: MembershipThreadData = {
      ...data,
      blackBox: blackBox.memory,
      noticeBoard: this.#noticeBoard.memory,
    };
    this.#worker = new Worker(new URL("./membership.worker.ts", import.meta.url), { workerData });
    // There is deliberately no listener for "error", so that the process exits if the thread fails.
    this.#worker.on("message", (message: FromMembership) => this.#onMessage(message, listener));
  }

  /** Listens and joins the cluster. Throws `port-in-use` or `config-invalid` when the address cannot be used. */
  static async start(
    data: MembershipSetup,
    blackBox: BlackBox,
    listener: MembershipListener,
  ): Promise<MembershipThread> {
    const thread = new MembershipThread(data, blackBox, listener);
    try {
      await thread.#nextMessage("ready");
    } catch (thrown) {
      await thread.#terminate();
      throw thrown;
    }
    return thread;
  }

  get status(): MembershipStatus {
    return { ...this.#status, ...this.#noticeBoard.traffic };
  }

  /**
   * Notes that a frame has arrived from this member, which is a sign of life. The thread reads it before its next step.
   */
  noteHeard(node: NodeId): void {
    this.#noticeBoard.noteHeard(node);
  }

  /**
   * Tells the thread that a member's host has refused a connection (`unreachable`), or asks it to contact an address
   * that a router has named (`call`) or to probe members again (`recheck`).
   */
  tell(message: Extract<ToMembership, { kind: "unreachable" | "call" | "recheck" }>): void {
    this.#post(message);
  }

  replaceKeys(keyring: Keyring): void {
    this.#post({ kind: "keys", keyring });
  }

  /** Makes the thread reject all further datagrams of these revoked members. */
  blockRevokedMembers(nodes: readonly string[]): void {
    this.#post({ kind: "revoked", nodes });
  }

  /**
   * Fetches each member's round-trip time. The times are not part of the status, because they change with every probe,
   * and a cluster may have thousands of members.
   */
  async roundTripsMs(): Promise<ReadonlyMap<NodeId, number>> {
    this.#post({ kind: "round-trips" });
    return (await this.#nextMessage("round-trips")).byNode;
  }

  /** Leaves the cluster and ends the thread. */
  async leave(): Promise<void> {
    const left = this.#nextMessage("left");
    this.#post({ kind: "leave" });
    await left;
    await this.#terminate();
  }

  #post(message: ToMembership): void {
    this.#worker.postMessage(message);
  }

  async #terminate(): Promise<void> {
    this.#stopBeating();
    await this.#worker.terminate();
  }

  /** Waits for the thread's next message of this kind. Rejects if the thread reports that it cannot listen. */
  async #nextMessage<Kind extends FromMembership["kind"]>(
    kind: Kind,
  ): Promise<Extract<FromMembership, { kind: Kind }>> {
    return new Promise((resolve, reject) => {
      const onMessage = (message: FromMembership): void => {
        if (message.kind !== kind && message.kind !== "cannot-listen") return;
        this.#worker.off("message", onMessage);
        if (message.kind === "cannot-listen") reject(listenErrorOf(message));
        else resolve(message as Extract<FromMembership, { kind: Kind }>);
      };
      this.#worker.on("message", onMessage);
    });
  }

  #onMessage(message: FromMembership, { onInput, onEvent }: MembershipListener): void {
    if (message.kind === "inputs") for (const input of message.inputs) onInput(input);
    else if (message.kind === "event") onEvent(message.event);
    else if (message.kind === "status") this.#status = message;
  }
}

function listenErrorOf({ code, message, hint }: Extract<FromMembership, { kind: "cannot-listen" }>): AppError {
  return new AppError(code as AppError["code"], message, hint === undefined ? {} : { hint });
}
