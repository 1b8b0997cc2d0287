<?xml version="1.0" encoding="UTF-8"?>
<!-- Apache Flink and its Kafka connector. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dohle.test</groupId>
  <artifactId>flink</artifactId>
  <version>1</version>
  <properties>
    <!-- The connector is built for Flink 2.3, and Maven has no flink-connector-base 2.3.1. -->
    <flink>2.3.0</flink>
  </properties>
  <dependencies>
    <dependency><groupId>org.apache.flink</groupId><artifactId>flink-clients</artifactId><version>${flink}</version></dependency>
    <dependency><groupId>org.apache.flink</groupId><artifactId>flink-connector-base</artifactId><version>${flink}</version></dependency>
    <dependency><groupId>org.apache.flink</groupId><artifactId>flink-connector-kafka</artifactId><version>5.1.0-2.3</version></dependency>
  </dependencies>
</project>
