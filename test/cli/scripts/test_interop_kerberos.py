"""The scripts with Kerberos. This needs a KDC, which `./dev test` does not install."""
import os
import unittest.mock

import services
from dohle import Node, check_dohle


def test_kafka_opts_names_the_files_for_kerberos(tmp_path):
    with unittest.mock.patch.dict(os.environ), services.kdc(tmp_path) as keytab:
        login = f'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="{keytab}" principal="{{}}@{services.REALM}";'
        secured = Node({"sasl.enabled.mechanisms": "GSSAPI", "sasl.kerberos.service.name": "kafka", "inter.broker.listener.name": "SASL_PLAINTEXT",
                        "listener.name.sasl_plaintext.gssapi.sasl.jaas.config": login.format("kafka/localhost")})
        secured.settings |= {"listeners": f"SASL_PLAINTEXT://{secured.address}", "advertised.listeners": f"SASL_PLAINTEXT://localhost:{secured.port}"}
        (tmp_path / "jaas").write_text(f"KafkaClient {{ {login.format('alice')} }};")
        (tmp_path / "client").write_text("security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\ndefault.api.timeout.ms=10000\n")
        options = f"-Djava.security.auth.login.config={tmp_path}/jaas -Djava.security.krb5.conf={os.environ['KRB5_CONFIG']}"
        with secured:
            check_dohle("kafka-topics", "--bootstrap-server", f"localhost:{secured.port}", "--command-config", tmp_path / "client", "--list",
                        env=os.environ | {"KAFKA_OPTS": options, "KRB5_CONFIG": os.devnull})
