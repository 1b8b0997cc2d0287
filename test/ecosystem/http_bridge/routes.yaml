# Apache Camel as an HTTP bridge for the topic "orders". Run org.apache.camel.main.Main with the libraries of pom.xml, and with
# an application.properties on the class path:
#
#   camel.main.routesIncludePattern=file:routes.yaml
#   camel.component.kafka.brokers=localhost:9092
#   camel.server.enabled=true
#   camel.server.host=127.0.0.1
#   camel.server.port=8080
#   webhook.url=http://localhost:8000/
#
# The HTTP port has no login.

# A POST to /orders becomes a record. The response is sent after the broker has acknowledged it.
- route:
    from:
      uri: platform-http:/orders?httpMethodRestrict=POST
      steps:
        - convertBodyTo: {type: String}  # The records are text.
        - removeHeaders: {pattern: "*"}  # Otherwise the HTTP headers, credentials included, become record headers.
        - to: {uri: "kafka:orders"}

# Each record is posted to the webhook, at least once.
- route:
    errorHandler:
      defaultErrorHandler:
        # By default, Camel skips a record that the webhook does not accept, and commits its offset.
        redeliveryPolicy: {maximumRedeliveries: -1, redeliveryDelay: 200}
    from:
      uri: kafka:orders?groupId=bridge&autoOffsetReset=earliest
      steps:
        - removeHeaders: {pattern: "*"}
        - to: {uri: "{{webhook.url}}?httpMethod=POST"}
