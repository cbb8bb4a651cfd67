/**
 * The size limits of an agent's database, and their defaults. They bound the memory, the disk space and the time that
 * writes can use. A write that is too large is rejected before anything is committed. Caches evict old entries instead.
 */
export interface DatabaseLimits {
  /** Rows per transaction. Peers apply a transaction in one go and must not stall, so larger loads must be split. */
  readonly transactionRowsMax: number;
  /** How often a transaction's SQL may touch rows. Each time takes memory until the transaction ends. */
  readonly touchesMax: number;
  /** Encoded bytes of a transaction's rows, which must fit into one frame. */
  readonly transactionBytesMax: number;
  readonly rowBytesMax: number;
  readonly sqlBytesMax: number;
  /** SQLite's own limit (SQLITE_MAX_VARIABLE_NUMBER). */
  readonly parametersMax: number;
  /** Cached prepared statements per connection. The least recently used are evicted first. */
  readonly statementsCachedMax: number;
  /** Bytes of recent changes that are kept in memory for peers. Older changes are read back from the rows. */
  readonly recentBytesMax: number;
  /**
   * Bytes of the write-ahead log beyond which all writes are refused as `store-busy` until SQLite has reset it. The log
   * grows while a reader keeps one snapshot open; users' queries reach their deadline long before.
   */
  readonly walBytesMax: number;
  /** The largest size of the file in pages, by default SQLite's limit. Beyond it a write fails as on a full disk. */
  readonly pagesMax: number;
  /**
   * The total size of the quarantine, which holds peers' changes that cannot be applied. When it is full, such a change
   * is fetched again until there is room, and later changes from the same writer wait. Other writers are not affected,
   * and nothing is lost.
   */
  readonly quarantineBytesMax: number;
  /**
   * The number of tombstones above which the oldest are purged early, which can make older checkpoints too old to start
   * from. A tombstone that some member may still need is never purged.
   */
  readonly deletionsKeptMax: number;
  /** How many ownership conflicts of each kind are kept on record. The oldest are deleted first. */
  readonly conflictsKeptMax: number;
}

export const defaultDatabaseLimits: DatabaseLimits = {
  transactionRowsMax: 10_000,
  touchesMax: 50_000,
  transactionBytesMax: 4 << 20,
  rowBytesMax: 1 << 20,
  sqlBytesMax: 1 << 20,
  parametersMax: 32_766,
  statementsCachedMax: 256,
  recentBytesMax: 8 << 20,
  walBytesMax: 1 << 30,
  pagesMax: 0xffff_fffe,
  quarantineBytesMax: 64 << 20,
  deletionsKeptMax: 10_000,
  conflictsKeptMax: 1000,
};

/** Bytes of a table's or column's name. Peers refuse rows with longer names. */
export const NAME_BYTES_MAX = 1024;
