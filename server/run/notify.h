/* Says to systemd (Type=notify) how far the node's start is, that it serves, or stops: the datagram
 * protocol of sd_notify(3), without its library. */
#ifndef SERVER_RUN_NOTIFY_H
#define SERVER_RUN_NOTIFY_H

/* They do nothing if NOTIFY_SOCKET is not set. */
/* Says what the start or stop does, in a line for systemctl status, and that it may take ten more
 * minutes. */
void notify_status(const char *text);
void notify_ready(void);
/* Says that the start is over though no clients are taken yet: the node copies its ranges, which
 * may take days. */
void notify_joining(void);
void notify_stopping(void);

#endif
