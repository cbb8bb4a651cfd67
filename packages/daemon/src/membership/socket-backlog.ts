/**
 * Delays the membership thread's timers until the datagrams that have already arrived are handled. Node runs timers
 * before it reads sockets, so a probe could otherwise time out although its reply is waiting in the socket.
 */

/**
 * The most event-loop iterations for which a timer waits until the socket is empty. One iteration reads up to 32
 * datagrams.
 */
const DRAIN_TURNS_MAX = 64;

export class SocketBacklog {
  #receivedCount = 0;

  /** Call it for every datagram that is read from the socket, including rejected ones. */
  noteReceived(): void {
    this.#receivedCount++;
  }

  /** Runs `work` after an iteration of the event loop in which no datagram has arrived, or at the limit above. */
  whenEmpty(work: () => void, iterationsLeft = DRAIN_TURNS_MAX): void {
    const countBefore = this.#receivedCount;
    setImmediate(() => {
      const isEmpty = this.#receivedCount === countBefore;
      if (isEmpty || iterationsLeft === 0) work();
      else this.whenEmpty(work, iterationsLeft - 1);
    });
  }
}
