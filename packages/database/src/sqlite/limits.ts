/** Limits of a store. Each is checked before anything is written, and has an error of its own. */
export interface StoreLimits {
  /** Rows per transaction. Larger loads must be split, because peers apply a version in one go and must not stall. */
  readonly transactionRowsMax: number;
  /** How often a transaction's SQL may touch rows. Each time takes memory until the transaction ends. */
  readonly touchesMax: number;
  /** Encoded bytes of a transaction's rows, which must fit into one frame. */
  readonly transactionBytesMax: number;
  readonly rowBytesMax: number;
  readonly sqlBytesMax: number;
  /** SQLite's own limit (SQLITE_MAX_VARIABLE_NUMBER). */
  readonly parametersMax: number;
  /** Prepared statements per connection. The least recently used go first. */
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
   * Bytes of quarantined changes. If the quarantine is full, a change that cannot be applied is not held. Its origin
   * waits there, and the change is fetched again until there is room. Other origins go on, and nothing is lost.
   */
  readonly quarantineBytesMax: number;
  /**
   * Tombstones to keep. Beyond that, the oldest go that every member knows, so copies from older checkpoints may be too
   * old to start from. Tombstones that some member may still need always stay.
   */
  readonly deletionsKeptMax: number;
  /** Records of fenced writes, and of doubtful rows. Beyond that the oldest go. */
  readonly conflictsKeptMax: number;
}

export const defaultStoreLimits: StoreLimits = {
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
