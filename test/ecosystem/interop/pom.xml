<?xml version="1.0" encoding="UTF-8"?>
<!-- Apache Kafka as the tests run it: broker, tools, clients. -->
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
    <!-- Connect's file source and sink; Maven has none of 4.4, so they run in the worker of 4.4 without what they would bring. -->
    <dependency>
      <groupId>org.apache.kafka</groupId><artifactId>connect-file</artifactId><version>4.3.1</version>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-slf4j-impl</artifactId><version>${log4j}</version></dependency>
    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-core</artifactId><version>${log4j}</version></dependency>
  </dependencies>
  <profiles>
    <!-- The metadata shell; Maven has none of 4.4. -->
    <profile>
      <id>shell</id>
      <dependencies>
        <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-shell</artifactId><version>${kafka}</version></dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
