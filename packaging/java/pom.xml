<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dohle</groupId>
  <artifactId>dohle-junit</artifactId>
  <version>${revision}</version>
  <name>Dohle for JUnit</name>
  <description>A Kafka server for tests, with faults on demand</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <comments>For the bundled libraries, see dohle/native/*/licenses in the jar.</comments>
    </license>
  </licenses>
  <dependencies>
    <dependency>
      <groupId>com.google.code.gson</groupId>
      <artifactId>gson</artifactId>
      <version>2.15.0</version>
    </dependency>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter-api</artifactId>
      <version>6.1.3</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>
</project>
