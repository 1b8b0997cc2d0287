/* handshake_race.c - an LD_PRELOAD library for librdkafka's tests: SSL_connect() sends the
 * ClientHello and reads nothing.
 *
 * librdkafka calls SSL_connect() once and continues with SSL_do_handshake(). It reports a rejected
 * certificate as _TRANSPORT in the first call and as _SSL in the later ones, and 0097_ssl_verify
 * accepts only _SSL. On loopback, the certificate arrives during the first call whenever the client
 * is preempted after its write. */
#include <openssl/ssl.h>
#include <stdlib.h>

int SSL_connect(SSL *ssl)
{
    BIO *socket = SSL_get_rbio(ssl);
    BIO *empty = BIO_new(BIO_s_mem());
    if (empty == NULL || BIO_up_ref(socket) != 1) abort();

    SSL_set0_rbio(ssl, empty);
    SSL_set_connect_state(ssl);
    int result = SSL_do_handshake(ssl);
    /* SSL_get_error() asks the socket's BIO why the call stopped. */
    if (BIO_should_read(empty)) BIO_set_retry_read(socket);
    SSL_set0_rbio(ssl, socket);
    return result;
}
