<?xml version="1.0" encoding="UTF-8"?>
<!-- The libraries that Readers.java reads old data with. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dohle.test</groupId>
  <artifactId>schema-readers</artifactId>
  <version>1</version>
  <dependencies>
    <!-- 1.12.2 refuses valid short input in which a long is read as a double. -->
    <dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>1.12.1</version></dependency>
    <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId><version>4.37.1</version></dependency>
  </dependencies>
</project>
