/* wire_pcap.h - the frames of a packet capture (pcap or pcapng), for `dohle wire decode --pcap`. */
#pragma once

#include "cli/wire/wire_print.h"

/* Do the bytes begin with the magic number of pcap or pcapng? */
bool wire_pcap_detect(struct view bytes);

/* Print every frame of the capture at `path` ("-" for standard input). `port` 0: of every port.
 *   CLI_OK      printed; what is damaged was counted in the printer.
 *   CLI_FAILED  no capture, or no output: said on standard error. */
MUST_USE enum cli_exit wire_pcap(struct wire_printer *printer, const char *path, uint16_t port);

/* The same, but unless `bytes` is null it is the capture, and `path` only names it. */
MUST_USE enum cli_exit wire_pcap_from(struct wire_printer *printer,
                                      const char *path,
                                      struct view bytes,
                                      uint16_t port);
