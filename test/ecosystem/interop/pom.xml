<?xml version="1.0" encoding="UTF-8"?>
<!-- Apache Kafka as the tests run it: broker, tools, clients. Its version is pinned, because the tests compare Dohle with it. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dohle.test</groupId>
  <artifactId>interop</artifactId>
  <version>1</version>
  <properties>
    <kafka>4.4.0</kafka>
    <log4j>2.26.1</log4j>
  </properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>${kafka}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>${kafka}</version></dependency>
    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-slf4j-impl</artifactId><version>${log4j}</version></dependency>
    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-core</artifactId><version>${log4j}</version></dependency>
  </dependencies>
  <profiles>
    <!-- Connect's file source and sink. The releases that -Dkafka selects do not need them. -->
    <profile>
      <id>reference</id>
      <activation><property><name>!kafka</name></property></activation>
      <dependencies>
        <dependency><groupId>org.apache.kafka</groupId><artifactId>connect-file</artifactId><version>${kafka}</version></dependency>
      </dependencies>
    </profile>
    <!-- The metadata shell. -->
    <profile>
      <id>shell</id>
      <dependencies>
        <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-shell</artifactId><version>${kafka}</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
