/**
 * The variables with which a host tells all its programs about its proxy, its authorities and its journal. They are read here and not passed down, since
 * the processes that take and drill checkpoints need them too, and a caller that forgot them would bypass the proxy.
 */
const NAMES = [
  "HTTPS_PROXY",
  "https_proxy",
  // No request uses these four. They are read to warn of that.
  "HTTP_PROXY",
  "http_proxy",
  "ALL_PROXY",
  "all_proxy",
  "NO_PROXY",
  "no_proxy",
  "SSL_CERT_FILE",
  "SSL_CERT_DIR",
  "NODE_EXTRA_CA_CERTS",
  "JOURNAL_STREAM",
] as const;

export type HostSettings = Readonly<Partial<Record<(typeof NAMES)[number], string | undefined>>>;

export function hostSettings(): HostSettings {
  return Object.fromEntries(NAMES.map((name) => [name, process.env[name]]));
}
