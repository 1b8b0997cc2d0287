<!-- An old Java client of Apache Kafka with what it needs: -Dclients=VERSION. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dohle.test</groupId>
  <artifactId>legacy</artifactId>
  <version>1</version>
  <properties><clients>1.1.1</clients></properties>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>${clients}</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-nop</artifactId><version>1.7.25</version></dependency>
  </dependencies>
</project>
