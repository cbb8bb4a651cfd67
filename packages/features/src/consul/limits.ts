/** The limits that bound the memory and the work that Consul's clients can cause in one agent. */

export const defaultConsulLimits = {
  /**
   * The most blocking queries that may wait at once. At the limit, the caller with the most queries has one answered
   * early to make room for other callers, and its own further queries get status 429.
   */
  waitingMax: 10_000,
  /** A list of more services than this gets status 500, because tools go on to query every listed service. */
  servicesMax: 10_000,
  /**
   * The size of the response cache. When the least recently used response is evicted, its clients are woken once even
   * though nothing has changed for them.
   */
  cacheBytesMax: 64 << 20,
  /** The size of the cache of parsed request URLs. The least recently used entries are evicted. */
  requestsBytesMax: 32 << 20,
} as const;
