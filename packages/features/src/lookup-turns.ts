/**
 * Decides which host name is looked up next. A lookup cannot be cancelled, and one that times out keeps its place for many seconds. So
 * apps take turns, an app has one lookup at a time, and lookups that are likely to be slow have one place together.
 */

/** Node runs no more at once in the system's resolver. */
const LOOKUPS_MAX = 2;

export interface Job {
  /** Its last run was slow. */
  readonly wasSlow: boolean;
  /** Never rejects. Sets `wasSlow`. */
  readonly run: (app: string) => Promise<void>;
}

interface Queue {
  /** New names go first, since answers wait for them. */
  readonly urgent: Set<Job>;
  readonly others: Set<Job>;
  isRunning: boolean;
  /** The app's last lookup was slow. */
  wasSlow: boolean;
}

export class LookupTurns {
  /** The apps with a lookup that waits or runs. One that has had its turn goes to the end. */
  readonly #queues = new Map<string, Queue>();
  /** The apps that wait for each job. A name of several apps takes the first of their turns. */
  readonly #waiting = new Map<Job, Set<string>>();
  #running = 0;
  #isSlowRunning = false;

  add(job: Job, app: string, isUrgent: boolean): void {
    const apps = this.#waiting.get(job) ?? new Set();
    if (apps.has(app)) return;
    this.#waiting.set(job, apps.add(app));
    const queue = this.#queues.get(app) ?? { urgent: new Set(), others: new Set(), isRunning: false, wasSlow: false };
    this.#queues.set(app, queue);
    (isUrgent ? queue.urgent : queue.others).add(job);
    this.#offer(app, queue);
  }

  /** Gives up a job that has not begun. */
  delete(job: Job): void {
    for (const app of this.#waiting.get(job) ?? []) {
      const queue = this.#queues.get(app);
      queue?.urgent.delete(job);
      queue?.others.delete(job);
      if (queue !== undefined && !queue.isRunning && nextOf(queue) === undefined) this.#queues.delete(app);
    }
    this.#waiting.delete(job);
  }

  #offer(app: string, queue: Queue): void {
    const job = nextOf(queue);
    if (job === undefined || queue.isRunning || this.#running >= LOOKUPS_MAX) return;
    const isSlow = job.wasSlow || queue.wasSlow;
    if (!isSlow || !this.#isSlowRunning) void this.#run(job, app, queue, isSlow);
  }

  async #run(job: Job, app: string, queue: Queue, isSlow: boolean): Promise<void> {
    queue.isRunning = true;
    this.#running++;
    this.#isSlowRunning ||= isSlow;
    this.delete(job);
    await job.run(app);
    queue.isRunning = false;
    queue.wasSlow = job.wasSlow;
    this.#running--;
    if (isSlow) this.#isSlowRunning = false;
    this.#queues.delete(app);
    if (nextOf(queue) !== undefined) this.#queues.set(app, queue);
    for (const [next, itsQueue] of this.#queues) {
      if (this.#running >= LOOKUPS_MAX) return;
      this.#offer(next, itsQueue);
    }
  }
}

function nextOf({ urgent, others }: Queue): Job | undefined {
  const [job] = urgent.size > 0 ? urgent : others;
  return job;
}
