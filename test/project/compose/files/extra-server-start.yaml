# Formats and starts the server with Kafka's scripts and the image's own settings file.
x-check: {network: "kafka:9092", formats: true}
services:
  kafka:
    image: dohle
    command:
      - sh
      - -ec
      - |
        cd /opt/kafka
        bin/kafka-storage.sh format --standalone -t "$$(bin/kafka-storage.sh random-uuid)" -c config/server.properties
        exec bin/kafka-server-start.sh config/server.properties --override advertised.listeners=PLAINTEXT://kafka:9092
