/**
 * Reads the standard environment variables that configure a host's HTTP proxy, trusted CAs and systemd journal. Unlike
 * other settings, they are read where they are needed instead of being passed down. The child processes that take and
 * test checkpoints need them too, and a caller that forgot to pass them on would bypass the proxy.
 */
const NAMES = [
  "HTTPS_PROXY",
  "https_proxy",
  // Patina ignores the next four variables, and reads them only to warn about that.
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
